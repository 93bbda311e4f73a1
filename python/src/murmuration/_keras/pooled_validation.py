"""Makes `fit` validate the shared weights, and shows the other callbacks the pooled scores."""

from collections.abc import Sequence
from typing import Any

import keras

from .._core.errors import MurmurationError
from .._core.membership import Membership


class PooledValidation(keras.callbacks.Callback):  # type: ignore[misc]
    """It has to run before all other callbacks."""

    def __init__(self, swarm: Membership, model: Any, callbacks: Sequence[Any]) -> None:
        super().__init__()
        self.set_model(model)
        self._swarm = swarm
        self._monitors = _monitors(callbacks, swarm._keep_best)
        self._swaps = [each for each in callbacks if isinstance(each, keras.callbacks.SwapEMAWeights)]

    def on_test_begin(self, logs: Any = None) -> None:
        data = self.model._eval_epoch_iterator.data_adapter
        self._samples, self._batch_size = getattr(data, "_num_samples", None), data.batch_size or 1
        self._swarm._begin_evaluation()

    def on_epoch_end(self, epoch: int, logs: Any = None) -> None:
        if self._swarm._evaluation.is_open:
            scores = {name: each for name, each in logs.items() if name.startswith("val_")}
            batches = self.model._eval_epoch_iterator.num_batches or 1
            pooled = self._swarm._pool(scores, self._samples or batches * self._batch_size)
            logs.update(pooled.for_trainer)
            for callback in self._monitors if pooled.resets_best else ():
                callback.best = None

    def on_epoch_begin(self, epoch: int, logs: Any = None) -> None:
        # The weights and their average have to be back in their places before the replica is restored.
        for callback in self._swaps:
            callback.on_epoch_begin(epoch)
        self._swarm._end_evaluation()

    def keep_final_weights(self) -> None:
        """Call it after `finish`. If the validation has scored the average, that becomes the model."""
        if self._swaps:
            self.model.optimizer.finalize_variable_values(self.model.trainable_weights)
        for callback in self._monitors:
            if getattr(callback, "restore_best_weights", False):
                callback.best_weights = self.model.get_weights()


def directions_of(model: Any, callbacks: Sequence[Any], name: str) -> dict[str, bool]:
    """See `with_direction`. As in Keras, a callback's mode comes before the metric's own direction."""
    monitors = [each for each in _monitors(callbacks, name) if getattr(each, "mode", None) in ("min", "max")]
    if monitors:
        return {f"{type(each).__name__}(mode={each.mode!r})": each.mode == "max" for each in monitors}
    metrics = [each for group in model.metrics for each in getattr(group, "metrics", [group])]
    directed = [each for each in metrics if f"val_{each.name}" == name and getattr(each, "_direction", None)]
    return {type(each).__name__: each._direction == "up" for each in directed}


def require_same_metric(callbacks: Sequence[Any], name: str) -> None:
    for each in callbacks:
        if getattr(each, "restore_best_weights", False) and each.monitor != name:
            problem = f"it chooses by {name}, but restore_best_weights by {each.monitor}"
            raise MurmurationError("CONFIG_INVALID", f"keep_best: {problem}; give both the same metric")


def _monitors(callbacks: Sequence[Any], name: str | None) -> list[Any]:
    return [each for each in callbacks if getattr(each, "monitor", None) == name]
