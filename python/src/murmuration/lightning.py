"""Trains in a swarm with PyTorch Lightning."""

from __future__ import annotations

import contextlib
import importlib
import importlib.util
import os
import weakref
from collections.abc import Iterator
from typing import Any

from torch.utils.data import DataLoader

from ._torch.model import owner_of_weights
from ._torch.schedulers import follow
from ._torch.swarm import Swarm
from ._torch.trainers.callback import JoiningCallback
from ._torch.trainers.lightning_validation import PooledValidation, directions_of, refuse_weight_averaging
from ._torch.trainers.output_folder import OutputFolder
from ._torch.trainers.trainer_data import Place

__all__ = ["SwarmCallback"]

# Lightning is published under two names, and each trainer accepts only the callbacks of its own package.
_PACKAGES = [
    importlib.import_module(name)
    for name in ("lightning.pytorch", "pytorch_lightning")
    if importlib.util.find_spec(name.partition(".")[0]) is not None
]
if not _PACKAGES:
    raise ImportError("murmuration.lightning needs Lightning; install it with pip install lightning")
_Callback: Any = type("Callback", tuple(package.Callback for package in _PACKAGES), {})
_EARLY_STOPPING = tuple(package.callbacks.EarlyStopping for package in _PACKAGES)
_FINETUNING = tuple(package.callbacks.BaseFinetuning for package in _PACKAGES)
_MODEL_CHECKPOINT = tuple(package.callbacks.ModelCheckpoint for package in _PACKAGES)


class SwarmCallback(JoiningCallback, _Callback):  # type: ignore[misc]
    """Makes a Lightning `Trainer` a peer of a swarm: `Trainer(..., callbacks=[SwarmCallback()])`.

    The peer joins when training begins. When `fit` returns, all peers hold the same weights, and so does the last
    checkpoint. `EarlyStopping` on one peer stops all of them. With `keep_best="val_loss"`, validation scores the
    shared weights on all peers' data.

    Pass the whole training set on every peer, and the callback deals the samples to the peers. Each peer takes as many
    steps as it would alone. A peer that joins late or restarts continues at the swarm's learning rate, and takes only
    the remaining steps.

    Args:
        split: Whether to deal the samples to the peers. That is the default, but an iterable dataset needs a choice.
        **options: The arguments of `murmuration.join`, except for those that the trainer supplies. With
            `max_steps="auto"`, the peers share the trainer's steps: fast ones take more, and all end together.
    """

    _loaded_progress: int | None = None
    _loaded_position: tuple[int, int] | None = None
    _limits: _Limits | None = None
    _validation: PooledValidation | None = None

    def on_load_checkpoint(self, trainer: Any, module: Any, checkpoint: dict[str, Any]) -> None:
        self._loaded_position = checkpoint.get("epoch", 0), checkpoint.get("global_step", 0)

    def on_fit_start(self, trainer: Any, module: Any) -> None:
        self._limits = None if self._max_steps is None else _Limits(trainer)
        # A fast peer may have saved its checkpoint past the limits.
        if self._limits is not None and self._loaded_position is not None:
            epoch, step = self._loaded_position
            self._limits.extend(epoch + 1, step)
        self._loaded_position = None

    def on_fit_end(self, trainer: Any, module: Any) -> None:
        self._restore_limits()

    def on_train_start(self, trainer: Any, module: Any) -> None:
        self._restore_limits()
        self._global_step = trainer.global_step
        # With several optimizers, `global_step` counts the steps of each.
        step = trainer.global_step // max(1, len(trainer.optimizers))
        is_shared = self._max_steps is not None
        model = owner_of_weights(module, trainer.model)
        keep_best = self._options.get("keep_best")
        if keep_best is not None:
            refuse_weight_averaging(trainer)
        with _unfrozen_for_finetuning(trainer, module):
            loaded_step = self._loaded_progress if is_shared and self._loaded_progress is not None else step
            swarm = self._join(
                model,
                trainer.optimizers,
                loaded_step,
                trainer.estimated_stepping_batches,
                _batch_size_of(trainer),
                directions_of(trainer, keep_best),
            )
        # Other callbacks may replace the weights in a checkpoint, so this one has to come after them.
        trainer.callbacks = sorted(trainer.callbacks, key=lambda callback: callback is self)
        self._validation = None if keep_best is None else PooledValidation(swarm, trainer)
        self._missed_steps = max(0, swarm.steps - step)
        self._last_step = trainer.estimated_stepping_batches if self._missed_steps > 0 and not is_shared else -1
        if self._missed_steps > 0 or is_shared:
            _add_schedulers(trainer, swarm)
        self._extend_limits(trainer)
        self._split_loaders: weakref.WeakSet[DataLoader[Any]] = weakref.WeakSet()
        self._split_new_loaders(trainer, swarm)
        self._folders: dict[str, OutputFolder] = {}
        for callback in _local_checkpoint_callbacks(trainer):
            if callback.dirpath not in self._folders:
                self._folders[callback.dirpath] = OutputFolder(callback.dirpath, swarm)
            callback.dirpath = self._folders[callback.dirpath].path

    def on_train_epoch_start(self, trainer: Any, module: Any) -> None:
        # `reload_dataloaders_every_n_epochs` creates new loaders.
        if self.swarm is not None and trainer.reload_dataloaders_every_n_epochs:
            self._split_new_loaders(trainer, self.swarm)

    def on_train_batch_start(self, trainer: Any, module: Any, *_: object) -> None:
        self._restore_limits()
        if self.swarm is not None:
            self.swarm._end_evaluation()

    def on_train_batch_end(self, trainer: Any, module: Any, *_: object) -> None:
        if self.swarm is not None and trainer.global_step != self._global_step:
            self._count_step(trainer, self.swarm)
        self._extend_limits(trainer)

    def on_train_epoch_end(self, trainer: Any, module: Any) -> None:
        self._extend_limits(trainer, is_epoch_over=True)

    def on_validation_start(self, trainer: Any, module: Any) -> None:
        if self._validation is not None and trainer.state.fn == "fit":
            self._validation.begin()

    def on_validation_batch_start(self, trainer: Any, module: Any, *_: object, **__: object) -> None:
        if self._validation is not None:
            self._validation.require_shared_weights()

    def on_validation_end(self, trainer: Any, module: Any) -> None:
        if self._validation is not None:
            self._validation.end()
        if self.swarm is not None and self.summary is None and trainer.state.fn == "fit":
            self.swarm.log(**trainer.callback_metrics)

    def on_train_end(self, trainer: Any, module: Any) -> None:
        self._restore_limits()
        if self.swarm is None:
            return
        self.swarm.log(**trainer.callback_metrics)
        if trainer.should_stop and any(map(_has_stopped_early, trainer.callbacks)):
            self.swarm.stop()
        # The module's own hook, which may load its best weights, runs between this one and that of the strategy.
        strategy, swarm = trainer.strategy, self.swarm

        def finish_last() -> None:
            del strategy.on_train_end
            strategy.on_train_end()
            self._finish(trainer, swarm)

        strategy.on_train_end = finish_last

    def on_save_checkpoint(self, trainer: Any, module: Any, checkpoint: dict[str, Any]) -> None:
        # `WeightAveraging` saves this peer's own average, which the final model has replaced.
        if self.summary is not None and "current_model_state" in checkpoint:
            checkpoint["state_dict"] = module.state_dict()

    def state_dict(self) -> dict[str, Any]:
        # With a shared schedule, `global_step` counts only this peer's steps.
        return {} if self.swarm is None or self._max_steps is None else {"progress": self.swarm.progress}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._loaded_progress = state["progress"]

    def on_exception(self, trainer: Any, module: Any, exception: BaseException) -> None:
        vars(trainer.strategy).pop("on_train_end", None)
        self._restore_limits()
        if self.swarm is not None:
            self.swarm._leave_after(exception, is_acknowledged=True)

    def _count_step(self, trainer: Any, swarm: Swarm) -> None:
        self._global_step = trainer.global_step
        swarm.step()
        if trainer.log_every_n_steps and swarm.steps % trainer.log_every_n_steps == 0:
            swarm.log(**trainer.callback_metrics)
        if swarm.done or 0 <= self._last_step <= swarm.steps:
            trainer.should_stop = True
            trainer.fit_loop.min_epochs = trainer.fit_loop.epoch_loop.min_steps = 0

    def _extend_limits(self, trainer: Any, is_epoch_over: bool = False) -> None:
        if self._limits is not None and not trainer.should_stop:
            self._limits.extend(trainer.current_epoch + is_epoch_over, trainer.global_step)

    def _restore_limits(self) -> None:
        if self._limits is not None:
            self._limits.restore()

    def _finish(self, trainer: Any, swarm: Swarm) -> None:
        self.summary = swarm._finish(None)
        _rewrite_last_checkpoints(trainer)
        swarm.finish()
        for folder in self._folders.values():
            folder.wait_for_owner()

    def _split_new_loaders(self, trainer: Any, swarm: Swarm) -> None:
        if swarm.peers == 1 and swarm._state is None and swarm.steps == 0:
            return
        loop = trainer.fit_loop
        for loader in loop._combined_loader.flattened:
            if not isinstance(loader, DataLoader) or loader not in self._split_loaders:
                # Lightning restores only a loader that has a state.
                own_steps = swarm.steps - self._missed_steps if hasattr(loader, "state_dict") else 0
                place = Place(trainer.accumulate_grad_batches, own_steps * trainer.accumulate_grad_batches)
                self._split_loader(loader, swarm, int(os.environ.get("PL_GLOBAL_SEED", 0)), place)
            if isinstance(loader, DataLoader):
                self._split_loaders.add(loader)
                getattr(loader.sampler, "set_epoch", lambda _: None)(trainer.current_epoch)
        # Lightning has started the epoch's iterators already.
        iter(loop._data_fetcher)


@contextlib.contextmanager
def _unfrozen_for_finetuning(trainer: Any, module: Any) -> Iterator[None]:
    """A fine-tuning callback will unfreeze the layers that it has frozen, so they must join as trainable."""
    is_finetuning = any(isinstance(each, _FINETUNING) for each in trainer.callbacks)
    frozen = [
        each for each in module.parameters() if is_finetuning and each.is_floating_point() and not each.requires_grad
    ]
    for parameter in frozen:
        parameter.requires_grad_(True)
    try:
        yield
    finally:
        for parameter in frozen:
            parameter.requires_grad_(False)


def _add_schedulers(trainer: Any, swarm: Swarm) -> None:
    steps_per_epoch = max(1, trainer.num_training_batches / trainer.accumulate_grad_batches)
    for config in trainer.lr_scheduler_configs:
        steps_per_interval = config.frequency * (1 if config.interval == "step" else steps_per_epoch)
        follow(swarm._schedule, config.scheduler, steps_per_interval)


class _Limits:
    """Lets a fast peer pass the trainer's own limits. They are raised only between its steps, and only when reached."""

    def __init__(self, trainer: Any) -> None:
        self._loop = trainer.fit_loop
        self._epochs, self._steps = trainer.max_epochs, trainer.max_steps

    def extend(self, epochs: int, steps: int) -> None:
        """Makes room for one more than this many epochs and steps."""
        if self._epochs not in (None, -1):
            self._loop.max_epochs = max(self._epochs, epochs + 1)
        if self._steps != -1:
            self._loop.epoch_loop.max_steps = max(self._steps, steps + 1)

    def restore(self) -> None:
        self._loop.max_epochs, self._loop.epoch_loop.max_steps = self._epochs, self._steps


def _batch_size_of(trainer: Any) -> int | None:
    size = getattr(trainer.train_dataloader, "batch_size", None)
    return size * trainer.accumulate_grad_batches * trainer.world_size if isinstance(size, int) else None


def _has_stopped_early(callback: Any) -> bool:
    if not isinstance(callback, _EARLY_STOPPING):
        return False
    reason = getattr(callback, "stopping_reason", None)
    return bool(callback.stopped_epoch > 0 if reason is None else reason.name != "NOT_STOPPED")


def _local_checkpoint_callbacks(trainer: Any) -> list[Any]:
    callbacks = [each for each in trainer.callbacks if isinstance(each, _MODEL_CHECKPOINT)]
    return [each for each in callbacks if each.dirpath is not None and "://" not in str(each.dirpath)]


def _rewrite_last_checkpoints(trainer: Any) -> None:
    """Lightning saves them before training ends. A checkpoint that was chosen by its score stays as it is."""
    for callback in (each for each in trainer.callbacks if isinstance(each, _MODEL_CHECKPOINT)):
        is_latest = callback.monitor is None and callback._last_global_step_saved == trainer.global_step
        paths = [callback.best_model_path if is_latest else "", callback.last_model_path]
        for path in filter(None, paths[:1] if callback.save_last == "link" else paths):
            trainer.save_checkpoint(path, callback.save_weights_only)
