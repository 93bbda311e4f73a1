"""Keeps a learning rate schedule on course while its loop takes further steps for a lost peer."""

import math
from collections.abc import Callable, Sequence
from typing import Any

from .._core.cursor import Cursor
from .data.position import Position
from .schedule_pace import planned_length
from .schedulers import count_of


class FurtherSteps:
    """The steps that a loop over a split loader takes beyond its length."""

    def __init__(self, position: Position, cursor: Cursor, batches: int, present: int) -> None:
        """The loader's length of `batches` divides the data among the peers that were `present` at the start."""
        self._position, self._cursor, self._batches, self._present = position, cursor, batches, present

    def count(self) -> float:
        cursor = self._cursor
        items = cursor.other_items - cursor.own_items * (cursor.shares / self._present - 1)
        return items / (cursor.items_per_step or math.inf)

    def ends_with_epoch(self, scheduler: Any) -> bool:
        """Returns whether a schedule lasts a whole number of epochs, of the split loader or of the whole one."""
        batches, present = self._batches, self._present
        lengths = (batches, *range(present * (batches - 1), present * (batches + 1)))
        steps = (each / self._position.batches_per_step for each in lengths)
        epochs = {rounded(each) for each in steps for rounded in (math.floor, math.ceil)}
        return any(planned_length(scheduler, each) for each in epochs if each > 0)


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
