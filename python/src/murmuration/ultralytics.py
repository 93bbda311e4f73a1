"""Trains in a swarm with Ultralytics, through the callbacks of its trainer. This module does not import it."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

from ._torch.callback import JoiningCallback
from ._torch.output_folder import OutputFolder
from ._torch.split import cycle_loader
from ._torch.swarm import Swarm

__all__ = ["SwarmCallback", "attach"]

_EVENTS = (
    *("on_pretrain_routine_end", "on_train_epoch_start", "on_train_batch_end"),
    *("on_train_epoch_end", "on_fit_epoch_end", "on_train_end"),
)


def attach(model: Any, *, split: bool = True, **options: Any) -> SwarmCallback:
    """Makes `model.train` a peer of a swarm. When that returns, `last.pt` holds the same weights on all peers.

    Each peer takes as many steps as it would alone, so the swarm passes over the data `peers` times per epoch. A peer
    that joins late or restarts begins at the swarm's epoch. Early stopping on one peer stops all of them.

    Args:
        model: A model of Ultralytics, such as `YOLO("yolo11n.pt")`.
        split: Whether to deal the images to the peers. Pass False if each has its own.
        **options: The arguments of `murmuration.join`, except for those that the trainer supplies. With
            `max_steps="auto"`, the peers share the trainer's steps: fast ones take more, and all end together.

    Returns:
        The callback, which has the `swarm` once training has begun, and afterward its `summary`.
    """
    if not hasattr(model, "add_callback"):
        raise TypeError(f"model must be a model of Ultralytics, such as YOLO(...), but got {type(model).__name__}")
    callback = SwarmCallback(split=split, **options)
    for event in _EVENTS:
        # A notebook cell that is run again replaces its callback.
        listeners = model.callbacks[event]
        listeners[:] = [each for each in listeners if not isinstance(getattr(each, "__self__", None), SwarmCallback)]
        model.add_callback(event, getattr(callback, event))
    return callback


class SwarmCallback(JoiningCallback):
    """What `attach` adds to a model."""

    def on_pretrain_routine_end(self, trainer: Any) -> None:
        self._steps_per_epoch = len(trainer.train_loader) / trainer.accumulate
        self._updates = trainer.ema.updates
        self._loader = None
        # A fast peer's own count would be ahead of the epoch that its checkpoint has in the schedule.
        step = self._updates if self._max_steps is None else int(trainer.start_epoch * self._steps_per_epoch)
        self._options = {"seed": trainer.args.seed, **self._options, "ema": trainer.ema.ema}
        planned = math.ceil(trainer.epochs * self._steps_per_epoch)
        swarm = self._join(trainer.model, [trainer.optimizer], step, planned, trainer.batch_size * trainer.accumulate)
        missed_epochs = int(max(0, swarm.steps - step) / self._steps_per_epoch)
        trainer.start_epoch = min(trainer.start_epoch + missed_epochs, trainer.epochs - 1)
        trainer.scheduler.last_epoch = trainer.start_epoch - 1
        _move_output(trainer, Path(OutputFolder(trainer.save_dir, swarm).path))

    def on_train_epoch_start(self, trainer: Any) -> None:
        swarm = self._swarm
        # The trainer builds another loader if it runs out of memory.
        if self._split and trainer.train_loader is not self._loader:
            self._loader = trainer.train_loader
            cycle_loader(self._loader, swarm.shard, swarm.peers, trainer.args.seed, 0)
            trainer.train_loader.reset()
        self._close_mosaic = trainer.args.close_mosaic
        if (max_steps := swarm._schedule.max_steps) is not None:
            epoch = swarm.progress * trainer.epochs // max_steps
            trainer.scheduler.last_epoch = epoch - 1
            if self._close_mosaic:
                trainer.args.close_mosaic += epoch - trainer.epoch

    def on_train_batch_end(self, trainer: Any) -> None:
        # The average is updated after each optimizer step, but not after each accumulated batch.
        if trainer.ema.updates != self._updates:
            self._updates = trainer.ema.updates
            self._swarm.step()
            trainer.stop = trainer.stop or self._swarm.done

    def on_train_epoch_end(self, trainer: Any) -> None:
        trainer.args.close_mosaic = self._close_mosaic
        is_last = self._max_steps is None and trainer.epoch + 1 >= trainer.epochs
        # The validation and the checkpoint come next.
        if is_last or trainer.stop:
            self.summary = self._swarm._finish(None)

    def on_fit_epoch_end(self, trainer: Any) -> None:
        swarm = self._swarm
        scores = {**trainer.label_loss_items(trainer.tloss), **(trainer.metrics or {})}
        swarm.log(**scores)
        if self.summary is not None or not trainer.stop:
            return
        has_stalled = trainer.epoch + 1 - trainer.stopper.best_epoch >= trainer.stopper.patience
        if has_stalled:
            swarm.stop()
        elif self._max_steps is not None and not trainer.args.time:
            # This peer has passed its own last epoch, but the swarm has not.
            trainer.stop = False
            return
        self.summary = swarm._finish(None)
        if trainer.args.save:
            trainer.save_model()

    def on_train_end(self, trainer: Any) -> None:
        self.summary = self._swarm.finish()

    @property
    def _swarm(self) -> Swarm:
        assert self.swarm is not None
        return self.swarm


def _move_output(trainer: Any, folder: Path) -> None:
    """Peers that start together on one file system may have been given the same folder."""
    if folder == Path(trainer.save_dir):
        return
    for name in ("wdir", "last", "best", "csv"):
        setattr(trainer, name, folder / Path(getattr(trainer, name)).relative_to(trainer.save_dir))
    trainer.save_dir = trainer.validator.save_dir = folder
    trainer.wdir.mkdir(parents=True, exist_ok=True)
