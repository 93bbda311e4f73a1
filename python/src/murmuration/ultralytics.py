"""Trains in a swarm with Ultralytics, through the callbacks of its trainer. This module does not import it."""

from __future__ import annotations

import bisect
import functools
import hashlib
import math
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch

from ._core.errors import MurmurationError
from ._torch.data.split import cycle_loader
from ._torch.group import Group
from ._torch.swarm import Swarm
from ._torch.trainers.callback import JoiningCallback
from ._torch.trainers.output_folder import OutputFolder

__all__ = ["SwarmCallback", "attach"]

_EVENTS = (
    *("on_pretrain_routine_end", "on_train_epoch_start", "on_train_batch_end"),
    *("on_train_epoch_end", "on_fit_epoch_end", "on_train_end"),
)


def attach(model: Any, *, split: bool = True, **options: Any) -> SwarmCallback:
    """Makes `model.train` a peer of a swarm. When that returns, `last.pt` holds the same weights on all peers.

    Each peer takes as many steps as it would alone, so the swarm passes over the data `peers` times per epoch. A peer
    that joins late or restarts begins at the swarm's epoch. Early stopping on one peer stops all of them. With
    `keep_best="fitness"`, validation scores the shared weights on all peers' data, and `best.pt` is equal too.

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
        self._epoch_starts = _epoch_starts(trainer)
        self._updates = trainer.ema.updates
        self._loader = None
        # A fast peer's own count would be ahead of the epoch that its checkpoint has in the schedule.
        step = self._updates if self._max_steps is None else self._epoch_starts[trainer.start_epoch]
        # With `keep_best`, each validation resets the average to the shared weights.
        ema = trainer.ema.ema if self._options.get("keep_best") is None else None
        self._options = {"seed": trainer.args.seed, **self._options, "ema": ema}
        swarm = self._join_with_classes(trainer, step)
        if swarm._keep_best is not None:
            trainer.validate = functools.partial(_validate_together, swarm, trainer, trainer.validate)
            swarm._cleanup.callback(delattr, trainer, "validate")
        if swarm.steps > step:
            # The step count of a streamed model may lag behind the end of the epoch at which its peer left.
            nearest = min(range(trainer.epochs), key=lambda epoch: abs(self._epoch_starts[epoch] - swarm.steps))
            trainer.start_epoch = max(trainer.start_epoch, nearest)
        trainer.scheduler.last_epoch = trainer.start_epoch - 1
        _move_output(trainer, Path(OutputFolder(trainer.save_dir, swarm).path))

    def on_train_epoch_start(self, trainer: Any) -> None:
        swarm = self._swarm
        # The trainer builds another loader if it runs out of memory.
        if self._split and swarm.peers > 1 and trainer.train_loader is not self._loader:
            self._loader = trainer.train_loader
            cycle_loader(self._loader, *swarm._deal_data(), trainer.args.seed)
            trainer.train_loader.reset()
        self._close_mosaic = trainer.args.close_mosaic
        if (epoch := self._swarm_epoch()) is not None:
            trainer.scheduler.last_epoch = epoch - 1
            if self._close_mosaic:
                trainer.args.close_mosaic += epoch - trainer.epoch

    def on_train_batch_end(self, trainer: Any) -> None:
        # The average is updated after each optimizer step, but not after each accumulated batch.
        if trainer.ema.updates != self._updates:
            self._updates = trainer.ema.updates
            self._swarm.step()
            trainer.stop = trainer.stop or self._swarm.done
            # The swarm may pass several epochs during one epoch of a slow peer.
            if (epoch := self._swarm_epoch()) is not None and epoch > trainer.scheduler.last_epoch:
                trainer.scheduler.last_epoch = epoch - 1
                trainer.scheduler.step()

    def on_train_epoch_end(self, trainer: Any) -> None:
        trainer.args.close_mosaic = self._close_mosaic
        is_last = self._max_steps is None and trainer.epoch + 1 >= trainer.epochs
        # The validation and the checkpoint come next.
        if (is_last or trainer.stop) and self._swarm._keep_best is None:
            self.summary = self._swarm._finish(None)
        else:
            self._swarm._flush()

    def on_fit_epoch_end(self, trainer: Any) -> None:
        swarm = self._swarm
        scores = {**trainer.label_loss_items(trainer.tloss), **(trainer.metrics or {})}
        swarm.log(**scores)
        if self.summary is not None:
            return
        # Only rank 0 runs the stopper, and the trainer broadcasts its decision after this callback.
        stopper = trainer.stopper
        stops, has_stalled = Group().lead(
            lambda: (trainer.stop, trainer.epoch + 1 - stopper.best_epoch >= stopper.patience)
        )
        if not stops:
            return
        if has_stalled:
            swarm.stop()
        elif self._max_steps is not None and not trainer.args.time and not swarm.done:
            # This peer has passed its own last epoch, but the swarm has not.
            trainer.stop = False
            return
        self.summary = swarm._finish(None)
        if swarm._keep_best is not None:
            _reset_average(trainer)
        elif trainer.args.save and Group().is_leader:
            trainer.save_model()

    def on_train_end(self, trainer: Any) -> None:
        self.summary = self._swarm.finish()

    def _join_with_classes(self, trainer: Any, step: int) -> Swarm:
        """A joining peer adopts the swarm's buffers, so a temporary one shows whether its classes are the swarm's."""
        model = _unwrapped(trainer.model)
        digest = hashlib.sha256(repr(sorted(trainer.data["names"].items())).encode()).digest()
        own = torch.tensor([*digest], dtype=torch.float32)
        model.register_buffer("class_names_digest", own.clone())
        try:
            samples = trainer.batch_size * trainer.accumulate
            swarm = self._join(trainer.model, [trainer.optimizer], step, self._epoch_starts[-1], samples, {})
            if not torch.equal(model.class_names_digest, own):
                problem = "the names of this peer's classes, or their order, differ from those of the swarm"
                hint = "list the same names in the data of every peer"
                with swarm._requesting():
                    raise MurmurationError("CONFIG_INVALID", f"data: {problem}; {hint}")
        finally:
            del model.class_names_digest
        return swarm

    def _swarm_epoch(self) -> int | None:
        """Returns the epoch that the swarm's progress has reached, if the peers share their work."""
        if (max_steps := self._swarm._schedule.max_steps) is None:
            return None
        step = self._swarm.progress * self._epoch_starts[-1] // max_steps
        return bisect.bisect_right(self._epoch_starts[:-1], step) - 1

    @property
    def _swarm(self) -> Swarm:
        assert self.swarm is not None
        return self.swarm


def _unwrapped(model: Any) -> Any:
    model = getattr(model, "module", model)
    return getattr(model, "_orig_mod", model)


def _reset_average(trainer: Any) -> None:
    trainer.ema.ema.load_state_dict(_unwrapped(trainer.model).state_dict())


def _validate_together(swarm: Swarm, trainer: Any, validate: Callable[[], Any]) -> tuple[dict[str, float], float]:
    """The trainer validates and saves its moving average, which differs by peer, so the shared weights replace that."""
    best = trainer.best_fitness

    def scores() -> dict[str, float]:
        _reset_average(trainer)
        metrics, fitness = validate()
        return {} if metrics is None else {**metrics, "fitness": fitness}

    pooled = swarm._evaluate(scores, len(trainer.test_loader.dataset))
    metrics = {**(trainer.metrics or {}), **pooled.for_trainer}
    fitness = metrics.pop("fitness", 0.0)
    if pooled.resets_best:
        best, trainer.stopper.best_fitness = None, 0.0
    elif fitness == best:
        # The trainer would replace `best.pt` after a tie, but the swarm keeps the earlier model.
        fitness = math.nextafter(fitness, -math.inf)
    trainer.best_fitness = fitness if best is None or best < fitness else best
    return metrics, fitness


def _epoch_starts(trainer: Any) -> list[int]:
    """Returns the steps before each epoch, and those of the run. The warm-up raises the accumulation from one batch."""
    batches = len(trainer.train_loader)
    if hasattr(trainer, "_get_warmup_iterations"):
        warmup = trainer._get_warmup_iterations(batches)
    else:
        warmup = max(100, round(trainer.args.warmup_epochs * batches)) if trainer.args.warmup_epochs > 0 else 0
    starts, steps, accumulated = [0], 0, 0
    for first in range(0, trainer.epochs * batches, batches):
        warming = range(first, min(warmup, first + batches))
        for batch in warming:
            accumulated += 1
            if accumulated >= round(1 + (trainer.accumulate - 1) * batch / warmup):
                steps, accumulated = steps + 1, 0
        more, accumulated = divmod(accumulated + batches - len(warming), trainer.accumulate)
        starts.append(steps := steps + more)
    return starts


def _move_output(trainer: Any, folder: Path) -> None:
    """Peers that start together on one file system may have been given the same folder."""
    if folder == Path(trainer.save_dir):
        return
    for name in ("wdir", "last", "best", "csv"):
        setattr(trainer, name, folder / Path(getattr(trainer, name)).relative_to(trainer.save_dir))
    trainer.save_dir = trainer.validator.save_dir = folder
    trainer.wdir.mkdir(parents=True, exist_ok=True)
