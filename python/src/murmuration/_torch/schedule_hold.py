"""Keeps a learning rate schedule on course while its loop takes further steps for a lost peer."""

import math
from collections.abc import Callable, Sequence
from typing import Any

from .schedulers import count_of


class ScheduleHold:
    """Makes a scheduler ignore one call of `step` for each further step. None then goes past its end."""

    def __init__(
        self, further_steps: Callable[[], float], find: Callable[[], Sequence[Any]], is_held: Callable[[Any], bool]
    ) -> None:
        """`find` returns the schedulers. `is_held` says whether one ends with the data, and not at a given step."""
        self.steps = 0
        """The further steps so far."""
        self._further_steps, self._find, self._is_held = further_steps, find, is_held
        self._classes: dict[Any, type] | None = None
        self._held: list[Any] = []
        self._skipping: set[Any] = set()

    def after_step(self, steps: int) -> None:
        """Takes the loop's step count."""
        if self._further_steps() < self.steps + 1:
            return
        self.steps += 1
        if self._classes is None:
            # A scheduler that steps once per epoch needs no help.
            schedulers = [each for each in self._find() if 2 * count_of(each) >= steps - 1]
            self._classes = {each: type(each) for each in schedulers}
            self._held = [each for each in schedulers if self._is_held(each)]
            for each in schedulers:
                self._intercept(each)
        self._skipping.update(self._held)

    def release(self) -> None:
        for scheduler, original in (self._classes or {}).items():
            scheduler.__class__ = original

    def _intercept(self, scheduler: Any) -> None:
        """An instance attribute would end up in the scheduler's `state_dict`."""
        original = type(scheduler)
        length = getattr(scheduler, "total_steps", None) or getattr(scheduler, "T_max", math.inf)
        # A loop may use a cosine for several periods.
        end = length if count_of(scheduler) <= length else math.inf

        def step(each: Any, *args: Any, **kwargs: Any) -> None:
            if each in self._skipping:
                self._skipping.remove(each)
            elif count_of(each) < end:
                original.step(each, *args, **kwargs)

        members = {"step": step, "__reduce_ex__": lambda each, _: (object.__new__, (original,), vars(each))}
        scheduler.__class__ = type(original.__name__, (original,), members)
