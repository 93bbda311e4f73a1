"""Follows the swarm's progress, and makes learning rate schedulers do the same."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Mapping
from typing import Any

from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau

from ._logging import warn


class Schedule:
    """Without `max_steps`, the progress is the loop's own step count, and the loop steps its schedulers."""

    def __init__(self, max_steps: int | None) -> None:
        self.max_steps = max_steps
        self.progress = 0
        self._synced: Mapping[str, float] | None = None
        self._followers: list[_Follower] = []

    @property
    def is_complete(self) -> bool:
        return self.progress == self.max_steps

    def add(self, scheduler: object, steps_per_interval: float = 1) -> None:
        """Advances a scheduler to the swarm. One that follows a metric instead is left alone."""
        if (counting := _counting(scheduler)) is None:
            return
        follower = _Follower(counting, steps_per_interval)
        follower.advance(self.progress)
        if self.max_steps is not None:
            follower.take_over()
            self._followers.append(follower)

    def synced(self, progress: Mapping[str, float] | None) -> None:
        """Takes the `progress` of a response."""
        self._synced = progress

    def advance(self, steps: int, unsynced_steps: int) -> None:
        """Between syncs, the swarm is assumed to keep its pace."""
        if self._synced is None or self.max_steps is None:
            self.progress = steps
            return
        estimate = int(self._synced["steps"] + self._synced["pace"] * unsynced_steps)
        self.progress = min(self.max_steps, max(self.progress, estimate))
        for follower in self._followers:
            follower.advance(self.progress)

    def release(self) -> None:
        """Gives the schedulers back to the loop."""
        while self._followers:
            self._followers.pop().release()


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
