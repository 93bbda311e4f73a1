"""Makes learning rate schedulers follow the swarm's progress."""

import gc
import warnings
from collections.abc import Callable, Sequence
from typing import Any

from torch.optim import Optimizer
from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau

from .._core.schedule import Schedule


def follow(schedule: Schedule, scheduler: object, steps_per_interval: float = 1) -> None:
    """Advances a scheduler to the swarm. One that follows a metric instead is left alone."""
    if (counting := counting_scheduler(scheduler)) is not None:
        schedule.add(_Follower(counting, steps_per_interval))


def advance_to(scheduler: Any, count: int, step: Callable[[], None] | None = None) -> None:
    """Steps a scheduler that is behind `count`, with its own method unless another is given."""
    missing = count - count_of(scheduler)
    if missing <= 0:
        return
    with warnings.catch_warnings():
        # PyTorch warns if a scheduler steps before its optimizer has.
        warnings.simplefilter("ignore", UserWarning)
        for _ in range(missing):
            (step or scheduler.step)()


class _Follower:
    def __init__(self, scheduler: LRScheduler, steps_per_interval: float) -> None:
        self._scheduler = scheduler
        self._class = type(scheduler)
        self._step: Callable[[], None] = scheduler.step
        self._steps_per_interval = steps_per_interval

    def advance(self, progress: int) -> None:
        advance_to(self._scheduler, int(progress / self._steps_per_interval), self._step)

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


def counting_scheduler(scheduler: object) -> Any:
    """Returns the scheduler that counts steps, or None for one that follows a metric or is not PyTorch's."""
    # Accelerate wraps a scheduler in a class that steps only after its optimizer has.
    inner = getattr(scheduler, "scheduler", scheduler)
    return inner if isinstance(inner, LRScheduler) and not isinstance(inner, ReduceLROnPlateau) else None


def schedulers_of(optimizers: Sequence[Optimizer]) -> list[LRScheduler]:
    """Finds the outermost schedulers of these optimizers. An optimizer has no reference to them, so this searches."""
    # A scheduler records the initial rate in its optimizer, whose groups are shared with wrappers such as Accelerate's.
    scheduled = {id(each.param_groups) for each in optimizers if "initial_lr" in each.param_groups[0]}
    candidates = [each for each in gc.get_objects() if issubclass(type(each), LRScheduler)] if scheduled else []
    found = [each for each in candidates if hasattr(each, "optimizer") and id(each.optimizer.param_groups) in scheduled]
    parts = {id(part) for each in found for part in getattr(each, "_schedulers", ())}
    return [each for each in found if id(each) not in parts]


def is_counting(scheduler: object) -> bool:
    """Returns whether a scheduler counts steps, so that its state records the swarm's progress."""
    return counting_scheduler(scheduler) is not None


def count_of(scheduler: Any, default: int = 0) -> int:
    """Returns the number of steps that a scheduler has taken, or `default` if it does not count them."""
    if (scheduler := counting_scheduler(scheduler)) is None:
        return default
    # ChainedScheduler leaves the counting to its parts.
    counter = scheduler if hasattr(scheduler, "last_epoch") else scheduler._schedulers[0]
    return int(counter.last_epoch)
