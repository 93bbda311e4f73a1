"""Fits a learning rate schedule that was sized for the unsplit loader to the shorter epochs."""

import contextlib
import copy
import sys
from collections.abc import Callable
from typing import Any

import torch
from torch.optim.lr_scheduler import ConstantLR, CosineAnnealingWarmRestarts, LinearLR, MultiStepLR, StepLR

from .._core.logging import info
from .schedulers import advance_to, count_of

MAX_EPOCHS = 1000
# A schedule has an end if four times the steps lower it to less than this fraction. An inverse square root has none.
STEEP = 0.45
MAX_POWER = 24
# The length of a schedule that only says at which epochs the rate changes.
ENDLESS = sys.maxsize


class SchedulePace:
    """Advances a scheduler by a whole epoch's steps in each of the peer's epochs.

    The length of a schedule may be a number of epochs by chance. If the loop outlasts those epochs, the scheduler is
    therefore put back to the loop's own count, and still ends with the loop.
    """

    def __init__(self, scheduler: Any, whole: int, own: int, steps: int) -> None:
        """`whole` and `own` are the batches of an epoch before and after the split. The loop begins at `steps`."""
        self.scheduler = scheduler
        self.is_active = self.may_overrun = False
        self._whole, self._own = whole, own
        self._length = planned_length(scheduler, whole)
        self._optimizer_steps = 0
        # The count that the scheduler would have without this class, and the one that it had after the last step.
        self._position, self._count = steps, 0

    @property
    def has_length(self) -> bool:
        """Whether the schedule ends with an epoch, as far as the steps so far have shown."""
        return self._length is not None

    def after_step(self) -> None:
        if self._length is None:
            return
        self._optimizer_steps += 1
        count = count_of(self.scheduler)
        if self._optimizer_steps == 1:
            self._begin(count)
            return
        # One that is stepped once per epoch needs no help, and a lambda may read a length that has been corrected.
        if not self.is_active and (count == self._count or planned_length(self.scheduler, self._whole) != self._length):
            self._length = None
            return
        if not self.is_active:
            self.is_active = True
            epochs = f"an epoch now has {self._own} batches instead of {self._whole}"
            plan = "whole epochs" if self._length == ENDLESS else f"{self._length} steps"
            hint = "if it counts this peer's own steps, create it after join"
            info(f"the scheduler plans {plan}, but {epochs}, so it is advanced faster; {hint}")
        self._position += count - self._count
        target = self._position * self._whole // self._own
        if target < self._length or self.may_overrun:
            advance_to(self.scheduler, min(target, self._length - 1))
            self._count = count_of(self.scheduler)
        else:
            self._rewind()

    def _begin(self, count: int) -> None:
        self._count = count
        # A scheduler from a checkpoint has been advanced already.
        self._position = max(self._position, -(-count * self._own // self._whole))
        scheduler, optimizer = self.scheduler, self.scheduler.optimizer
        state = scheduler.state_dict(), [group["lr"] for group in optimizer.param_groups]
        # The state may hold bound methods.
        self._first = copy.deepcopy(state, {id(scheduler): scheduler, id(optimizer): optimizer})

    def _rewind(self) -> None:
        state, rates = self._first
        self.scheduler.load_state_dict(state)
        for group, rate in zip(self.scheduler.optimizer.param_groups, rates):
            group["lr"] = group["lr"].copy_(rate) if torch.is_tensor(rate) else rate
        advance_to(self.scheduler, self._position)
        self.is_active, self._length = False, None
        info("the loop goes on after the epochs of its schedule, so the scheduler follows the loop's steps again")


def planned_length(scheduler: Any, epoch: int, start: int = 0) -> int | None:
    """Returns the step at which a schedule from `start` on ends, if that is the end of an epoch of `epoch` steps."""
    if milestones := getattr(scheduler, "_milestones", None):
        return planned_length(scheduler._schedulers[-1], epoch, start + milestones[-1])
    if changes := _changes_of(scheduler):
        return ENDLESS if all((start + each) % epoch == 0 for each in changes) else None
    if functions := getattr(scheduler, "lr_lambdas", None):
        length = _end_of_decay(functions[0], range(epoch - start % epoch, MAX_EPOCHS * epoch, epoch))
    else:
        length = _declared_length(scheduler)
    return start + length if isinstance(length, int) and (start + length) % epoch == 0 else None


def has_end(scheduler: Any) -> bool:
    """Returns whether a schedule lowers the rate at a certain step, so that a shorter run would miss that."""
    if parts := getattr(scheduler, "_schedulers", None):
        return any(map(has_end, parts))
    if functions := getattr(scheduler, "lr_lambdas", None):
        with contextlib.suppress(Exception):
            return any(functions[0](4 * 2**power) < STEEP * functions[0](2**power) for power in range(MAX_POWER))
    return _declared_length(scheduler) is not None or bool(getattr(scheduler, "milestones", None))


def _changes_of(scheduler: Any) -> list[int]:
    """Returns the steps at which the rate drops or restarts. Of a periodic schedule, it returns the first two."""
    if isinstance(scheduler, MultiStepLR):
        return list(scheduler.milestones)
    if isinstance(scheduler, StepLR):
        return [scheduler.step_size, 2 * scheduler.step_size]
    if isinstance(scheduler, CosineAnnealingWarmRestarts):
        return [scheduler.T_0, (1 + scheduler.T_mult) * scheduler.T_0]
    return []


def _declared_length(scheduler: Any) -> Any:
    is_warm_up = isinstance(scheduler, ConstantLR) or (
        isinstance(scheduler, LinearLR) and scheduler.start_factor <= scheduler.end_factor
    )
    lengths = (getattr(scheduler, name, None) for name in ("total_steps", "T_max", "total_iters"))
    return None if is_warm_up else next(filter(None, lengths), None)


def _end_of_decay(factor: Callable[[int], float], steps: range) -> int | None:
    """Returns the step at which a factor that falls gradually reaches zero or its floor, if that is one of these."""
    try:
        for step in (each for each in steps if each >= 2):
            if factor(step - 2) > factor(step - 1) > max(0, last := factor(step)) and (
                last <= 1e-12 or last <= factor(step + 1)
            ):
                return step
    except Exception:
        # A function may refuse steps beyond its end.
        pass
    return None
