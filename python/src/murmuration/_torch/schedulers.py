"""Makes learning rate schedulers follow the swarm's progress."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import Any

from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau

from .._core.logging import warn
from .._core.schedule import Schedule


def follow(schedule: Schedule, scheduler: object, steps_per_interval: float = 1) -> None:
    """Advances a scheduler to the swarm. One that follows a metric instead is left alone."""
    if (counting := _counting(scheduler)) is not None:
        schedule.add(_Follower(counting, steps_per_interval))


class _Follower:
    def __init__(self, scheduler: LRScheduler, steps_per_interval: float) -> None:
        self._scheduler = scheduler
        self._class = type(scheduler)
        self._step: Callable[[], None] = scheduler.step
        self._steps_per_interval = steps_per_interval

    def advance(self, progress: int) -> None:
        missing = int(progress / self._steps_per_interval) - count_of(self._scheduler)
        if missing <= 0:
            return
        with warnings.catch_warnings():
            # PyTorch warns if a scheduler steps before its optimizer has.
            warnings.simplefilter("ignore", UserWarning)
            for _ in range(missing):
                self._step()

    def take_over(self) -> None:
        """Makes the loop's calls of `step` do nothing. An instance attribute would end up in its `state_dict`."""
        original = self._class
        members = {
            "step": lambda *_, **__: None,
            "__reduce_ex__": lambda self, _: (object.__new__, (original,), vars(self)),
        }
        self._scheduler.__class__ = type(original.__name__, (original,), members)

    def release(self) -> None:
        self._scheduler.__class__ = self._class


def _counting(scheduler: object) -> Any:
    """Returns the scheduler that counts steps, or None for one that follows a metric or is not PyTorch's."""
    # Accelerate wraps a scheduler in a class that steps only after its optimizer has.
    inner = getattr(scheduler, "scheduler", scheduler)
    return inner if isinstance(inner, LRScheduler) and not isinstance(inner, ReduceLROnPlateau) else None


def is_counting(scheduler: object) -> bool:
    """Returns whether a scheduler counts steps, so that its state records the swarm's progress."""
    return _counting(scheduler) is not None


def count_of(scheduler: Any, default: int = 0) -> int:
    """Returns the number of steps that a scheduler has taken, or `default` if it does not count them."""
    if (scheduler := _counting(scheduler)) is None:
        return default
    # ChainedScheduler leaves the counting to its parts.
    counter = scheduler if hasattr(scheduler, "last_epoch") else scheduler._schedulers[0]
    return int(counter.last_epoch)


def warn_if_sized_for(scheduler: object, whole_epoch: int, own_epoch: int) -> None:
    """Warns if a schedule lasts a number of epochs of the unsplit loader, because it would then never reach its end."""
    scheduler = getattr(scheduler, "scheduler", scheduler)
    total = getattr(scheduler, "total_steps", None) or getattr(scheduler, "T_max", None)
    if isinstance(total, int) and own_epoch < whole_epoch and total % whole_epoch == 0:
        warn(
            f"the scheduler plans {total} steps, but an epoch now has {own_epoch} batches instead of {whole_epoch}; "
            "if its length comes from len(loader), create it after join"
        )
