"""Handles a learning rate schedule that was sized for the unsplit loader, and so is longer than the run."""

import copy
import itertools
import math
import types
import warnings
from collections.abc import Callable, Sequence
from typing import Any

from torch.optim import Optimizer

from .._core.logging import warn as log_warning
from .._core.share import length_of
from .observer import loader_iterators
from .schedule_pace import SchedulePace, has_end
from .schedulers import count_of, counting_scheduler

HINT = "if its length comes from len(loader), create it after join"
MAX_SIMULATED_STEPS = 200_000
# A schedule counts as unfinished if the rest of it would lower the rate to less than this fraction.
UNFINISHED = 0.3


class ScheduleCheck:
    """It corrects a scheduler whose length it can read, and names any other in the first steps.

    Only the end of the run shows whether the loop counts epochs, and so has cut such a schedule short.
    """

    def __init__(
        self, schedulers: Sequence[Any], whole: int, own: int, steps: int, warn: Callable[[str, str], None]
    ) -> None:
        """See `SchedulePace`."""
        counting = [each for each in map(counting_scheduler, schedulers) if each is not None]
        self._paces = [SchedulePace(each, whole, own, steps) for each in counting]
        self._whole, self._own, self._warn = whole, own, warn
        self._steps = self._scheduled_steps = self._changes = 0
        self._rate = self._peak = 0.0
        self._first_step = steps
        self._first_counts = list(map(count_of, counting))
        # The iterators of the loop, with the batches that each had yielded at the first step.
        self._drawn: list[tuple[Any, int]] = []

    def after_step(self, optimizer: Optimizer) -> None:
        rate = optimizer.param_groups[0].get("lr")
        # Reading a tensor would wait for its device.
        if isinstance(rate, float):
            self._changes += rate != self._rate
            self._rate, self._peak = rate, max(self._peak, rate)
        self._steps += 1
        if self._paces and self._paces[0].scheduler.optimizer.param_groups is optimizer.param_groups:
            self._scheduled_steps += 1
            self._inspect()
        for pace in self._paces:
            if pace.scheduler.optimizer.param_groups is optimizer.param_groups:
                pace.after_step()

    def allow_overrun(self) -> None:
        """A few steps beyond the last epoch then do not show that the loop has more epochs."""
        for pace in self._paces:
            pace.may_overrun = True

    def _inspect(self) -> None:
        if self._scheduled_steps == 1 and not all(each.has_length for each in self._paces):
            self._drawn = [(each, each._num_yielded) for each in loader_iterators() if _has_length(each, self._own)]
        elif self._scheduled_steps == 2:
            batches, self._drawn = {each._num_yielded - first for each, first in self._drawn} - {0}, []
            if len(batches) == 1 and (accumulation := batches.pop()) > 1:
                self._paces = [self._accumulating(each, accumulation) for each in self._paces]
        elif self._scheduled_steps == 3 and any(map(_may_be_cut_short, self._paces, self._first_counts)):
            problem = f"an epoch now has {self._own} batches instead of {self._whole}, and the scheduler is not adapted"
            log_warning(f"{problem}, so a loop over epochs may end before its schedule; {HINT}")

    def _accumulating(self, pace: SchedulePace, batches: int) -> SchedulePace:
        """The script may have rounded an epoch's steps either way. Too few of its own would end the schedule early."""
        epochs = (max(1, self._whole // batches), math.ceil(self._whole / batches))
        own = math.ceil(self._own / batches)
        others = (SchedulePace(pace.scheduler, each, own, self._first_step + 1) for each in epochs if each > own)
        return next((each for each in itertools.chain([pace], others) if each.has_length), pace)

    def at_end(self) -> None:
        if self._paces:
            is_unfinished = any(self._would_fall(each.scheduler) for each in self._paces if not each.is_active)
        else:
            is_unfinished = self._changes > max(2, self._steps / 2) and self._rate > UNFINISHED * self._peak
        if is_unfinished and self._peak > 0:
            problem = f"the run ended before its schedule, at {self._rate / self._peak:.0%} of the peak learning rate"
            self._warn("SCHEDULE_UNFINISHED", f"{problem}; {HINT}")

    def _would_fall(self, scheduler: Any) -> bool:
        """Runs a copy of a scheduler that steps with the optimizer on, for as long as the unsplit epochs would last."""
        count = count_of(scheduler)
        if self._rate <= UNFINISHED**2 * self._peak or count <= self._steps / self._own + 1:
            return False
        groups = [{**group, "params": []} for group in scheduler.optimizer.param_groups]
        try:
            rest = copy.deepcopy(scheduler, {id(scheduler.optimizer): types.SimpleNamespace(param_groups=groups)})
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                for _ in range(min(MAX_SIMULATED_STEPS, count * self._whole // self._own - count - 1)):
                    rest.step()
        except Exception:
            # A scheduler may refuse to step beyond its end.
            return False
        return bool(groups[0]["lr"] < UNFINISHED * self._rate)


def _has_length(iterator: Any, batches: int) -> bool:
    return length_of(getattr(iterator, "_index_sampler", None)) == batches


def _may_be_cut_short(pace: SchedulePace, first_count: int) -> bool:
    """A scheduler that is stepped once per epoch is not affected."""
    return not pace.has_length and count_of(pace.scheduler) >= first_count + 2 and has_end(pace.scheduler)
