"""Makes Lightning validate the shared weights, and shows its callbacks the pooled scores."""

import functools
import math
from collections.abc import Callable
from typing import Any

import torch

from ..._core.errors import MurmurationError
from ..._core.samples import spread
from ..samples import checksum
from ..swarm import Swarm

# These are named, because older versions lack some.
AVERAGING_CALLBACKS = {"WeightAveraging", "StochasticWeightAveraging"}


def directions_of(trainer: Any, name: str | None) -> dict[str, bool]:
    """See `with_direction`."""
    return {f"{type(each).__name__}(mode={each.mode!r})": each.mode == "max" for each in _monitors(trainer, name)}


def refuse_weight_averaging(trainer: Any) -> None:
    for callback in trainer.callbacks:
        if any(base.__name__ in AVERAGING_CALLBACKS for base in type(callback).__mro__):
            raise _replaced_error(type(callback).__name__)


class PooledValidation:
    def __init__(self, swarm: Swarm, trainer: Any) -> None:
        self._swarm, self._trainer = swarm, trainer
        self._loop = loop = trainer.fit_loop.epoch_loop.val_loop
        self._checksums: list[int] = []
        self._is_checked = False
        loop._on_evaluation_epoch_end = functools.partial(self._pool, loop._on_evaluation_epoch_end)
        swarm._cleanup.callback(delattr, loop, "_on_evaluation_epoch_end")

    def begin(self) -> None:
        if not self._swarm._has_left:
            self._swarm._begin_evaluation()
            self._checksums, self._is_checked = self._current_checksums(), False

    def require_shared_weights(self) -> None:
        """Raises an error if a hook has swapped in other weights. A layer may renormalize a few by itself."""
        if self._checksums and not self._is_checked:
            self._is_checked = True
            if 2 * sum(a != b for a, b in zip(self._checksums, self._current_checksums())) > len(self._checksums):
                raise _replaced_error("a validation hook")

    def end(self) -> None:
        # A hook that has swapped the weights before `begin` swaps them back now.
        self._is_checked = False
        self.require_shared_weights()
        self._checksums = []

    def _current_checksums(self) -> list[int]:
        return [checksum(each.data) for each in spread(self._swarm._model.trainable)]

    def _pool(self, end_epoch: Callable[[], None]) -> None:
        """Replaces the metrics after the module has logged them, and before any callback reads them."""
        end_epoch()
        results, keep_best = self._loop._results, self._swarm._keep_best
        metrics: dict[Any, Any] = {}
        for each in results.values():
            if each.meta.on_epoch and not each.has_reset:
                names = results._forked_name(each, False)
                metrics[keep_best if keep_best in names else names[0]] = each
        values: dict[Any, Any] = {name: results._get_cache(each, False) for name, each in metrics.items()}
        pooled = self._swarm._pool(values, self._samples_of(metrics) * self._trainer.world_size)
        for name in metrics.keys() & pooled.for_trainer.keys():
            self._replace(metrics[name], values[name].new_tensor(pooled.for_trainer[name]))
        if pooled.resets_best:
            for callback in _monitors(self._trainer, keep_best):
                _forget_best(callback)

    def _samples_of(self, metrics: dict[Any, Any]) -> int:
        """With several loaders, that of the deciding metric counts."""
        loader = metrics[self._swarm._keep_best].meta.dataloader_idx if self._swarm._keep_best in metrics else None
        counted = [each for each in metrics.values() if loader in (None, each.meta.dataloader_idx)]
        counts = [int(each.cumulated_batch_size) for each in counted if hasattr(each, "cumulated_batch_size")]
        return max(counts, default=int(self._loop.batch_progress.current.completed))

    def _replace(self, metric: Any, score: torch.Tensor) -> None:
        """Lightning has already copied the metrics of a loader when that ended."""
        metric._computed = score
        connector = self._trainer._logger_connector
        for name in self._loop._results._forked_name(metric, False):
            for copies in (connector._callback_metrics, connector._logged_metrics, *self._loop._logged_outputs):
                if name in copies:
                    copies[name] = score
            if name in connector._progress_bar_metrics:
                connector._progress_bar_metrics[name] = score.item()


def _monitors(trainer: Any, name: str | None) -> list[Any]:
    callbacks = [each for each in trainer.callbacks if getattr(each, "mode", None) in ("min", "max")]
    return [each for each in callbacks if name is not None and getattr(each, "monitor", None) == name]


def _forget_best(callback: Any) -> None:
    worst = torch.tensor(math.inf if callback.mode == "min" else -math.inf)
    if hasattr(callback, "best_k_models"):
        callback.best_k_models = dict.fromkeys(callback.best_k_models, worst)
    if hasattr(callback, "best_score"):
        callback.best_score = worst


def _replaced_error(culprit: str) -> MurmurationError:
    problem = f"{culprit} replaces the shared weights with this peer's own average"
    hint = "omit keep_best, or hold the average in a frozen submodule and validate that"
    return MurmurationError("CONFIG_INVALID", f"keep_best: {problem}; {hint}")
