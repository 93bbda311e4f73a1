"""Warns if a learning rate schedule was sized for the unsplit loader, because the run then ends before it does."""

from __future__ import annotations

import copy
import types
import warnings
from collections.abc import Callable, Sequence
from typing import Any

from torch.optim import Optimizer

from .schedulers import count_of, counting_scheduler

HINT = "if its length comes from len(loader), create it after join"
MAX_EPOCHS = 1000
MAX_SIMULATED_STEPS = 200_000
# A schedule counts as unfinished if the rest of it would lower the rate to less than this fraction.
UNFINISHED = 0.3


class ScheduleCheck:
    """It warns at once about a scheduler whose length it can read, and otherwise when the run ends."""

    def __init__(self, schedulers: Sequence[Any], whole: int, own: int, warn: Callable[[str, str], None]) -> None:
        """`whole` and `own` are the batches of an epoch before and after the split."""
        self._schedulers = [each for each in map(counting_scheduler, schedulers) if each is not None]
        self._whole, self._own, self._warn = whole, own, warn
        self._lengths = self._planned_lengths()
        self._has_warned = False
        self._steps = self._changes = 0
        self._rate = self._peak = 0.0

    def after_step(self, optimizer: Optimizer) -> None:
        # A lambda may read a length that the script has corrected since.
        for before, now in zip(self._lengths, self._planned_lengths()) if self._steps == 0 else ():
            if now is not None and now == before:
                epochs = f"an epoch now has {self._own} batches instead of {self._whole}"
                self._report(f"the scheduler plans {now} steps, but {epochs}")
        rate = optimizer.param_groups[0].get("lr")
        # Reading a tensor would wait for its device.
        if isinstance(rate, float):
            self._changes += rate != self._rate
            self._rate, self._peak = rate, max(self._peak, rate)
        self._steps += 1

    def at_end(self) -> None:
        if self._schedulers:
            is_unfinished = any(self._would_fall(each) for each in self._schedulers)
        else:
            is_unfinished = self._changes > max(2, self._steps / 2) and self._rate > UNFINISHED * self._peak
        if is_unfinished and self._peak > 0:
            self._report(
                f"the run ended before its schedule, at {self._rate / self._peak:.0%} of the peak learning rate"
            )

    def _report(self, problem: str) -> None:
        if not self._has_warned:
            self._has_warned = True
            self._warn("SCHEDULE_UNFINISHED", f"{problem}; {HINT}")

    def _planned_lengths(self) -> list[int | None]:
        """Returns the length of each schedule if that is a number of unsplit epochs."""
        lengths = []
        for scheduler in self._schedulers:
            length = getattr(scheduler, "total_steps", None) or getattr(scheduler, "T_max", None)
            if functions := getattr(scheduler, "lr_lambdas", None):
                length = _first_zero(functions[0], range(self._whole, MAX_EPOCHS * self._whole, self._whole))
            lengths.append(length if isinstance(length, int) and length % self._whole == 0 else None)
        return lengths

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


def _first_zero(factor: Callable[[int], float], steps: range) -> int | None:
    """Returns the step at which a factor falls to zero, if that is one of these."""
    try:
        step = next((step for step in steps if factor(step) <= 1e-12), None)
        return step if step is not None and factor(step - 1) > max(0, factor(step)) else None
    except Exception:
        return None
