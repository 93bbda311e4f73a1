"""Handles a learning rate schedule that was sized for the unsplit loader, and so is longer than the run."""

import copy
import types
import warnings
from collections.abc import Callable, Sequence
from typing import Any

from torch.optim import Optimizer

from .schedule_pace import SchedulePace
from .schedulers import count_of, counting_scheduler

HINT = "if its length comes from len(loader), create it after join"
MAX_SIMULATED_STEPS = 200_000
# A schedule counts as unfinished if the rest of it would lower the rate to less than this fraction.
UNFINISHED = 0.3


class ScheduleCheck:
    """It corrects a scheduler whose length it can read, and warns of any other schedule when the run ends."""

    def __init__(
        self, schedulers: Sequence[Any], whole: int, own: int, steps: int, warn: Callable[[str, str], None]
    ) -> None:
        """See `SchedulePace`."""
        counting = [each for each in map(counting_scheduler, schedulers) if each is not None]
        self._paces = [SchedulePace(each, whole, own, steps) for each in counting]
        self._whole, self._own, self._warn = whole, own, warn
        self._steps = self._changes = 0
        self._rate = self._peak = 0.0

    def after_step(self, optimizer: Optimizer) -> None:
        rate = optimizer.param_groups[0].get("lr")
        # Reading a tensor would wait for its device.
        if isinstance(rate, float):
            self._changes += rate != self._rate
            self._rate, self._peak = rate, max(self._peak, rate)
        self._steps += 1
        for pace in self._paces:
            if pace.scheduler.optimizer.param_groups is optimizer.param_groups:
                pace.after_step()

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
