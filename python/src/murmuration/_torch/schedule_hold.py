"""Keeps a learning rate schedule on course while its loop takes further steps for a lost peer."""

import math
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from .._core.cursor import Cursor
from .._core.split_data import SplitData
from .data.position import Position
from .schedule_pace import planned_length
from .schedulers import advance_to, count_of

# A scheduler that has moved between these first steps of a process is stepped with its optimizer.
OBSERVED_STEPS = 3


class FurtherSteps(Protocol):
    """The steps that a loop takes on top of its own."""

    def count(self) -> float: ...

    def ends_with_epoch(self, scheduler: Any) -> bool:
        """Returns whether a schedule ends with the data, and not at a given step."""


class LoaderSteps:
    """The steps that a loop over a split loader takes beyond its length."""

    def __init__(self, position: Position, cursor: Cursor, batches: int, present: int) -> None:
        """The loader's length of `batches` divides the data among the peers that were `present` at the start."""
        self._position, self._cursor, self._batches, self._present = position, cursor, batches, present

    def count(self) -> float:
        cursor = self._cursor
        if cursor.ends_passes_early:
            return 0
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
    """Makes a scheduler ignore one call of `step` for each further step.

    A process that resumes or joins late may have a few batches more than its schedule has steps left. So after any of
    that, no scheduler goes past its end.
    """

    def __init__(
        self,
        further: FurtherSteps,
        data: SplitData,
        find: Callable[[], Sequence[Any]],
        late_progress: int,
        is_restored: bool,
    ) -> None:
        """`find` returns the schedulers. `late_progress` is that at which the swarm has started this process."""
        self.steps = 0
        """The further steps of this process."""
        self._further, self._data, self._find = further, data, find
        self._late_progress, self._is_restored = late_progress, is_restored
        self._calls = 0
        self._first_counts: dict[Any, int] = {}
        self._classes: dict[Any, type] = {}
        self._held: list[Any] = []
        self._skipping: set[Any] = set()
        self.is_active = False

    def after_step(self, progress: int) -> None:
        self._calls += 1
        count = self._further.count()
        if self._late_progress > 0 and self._calls == 1:
            self._first_counts = {each: count_of(each) for each in self._find()}
        elif self._late_progress > 0 and self._calls == OBSERVED_STEPS:
            self._begin([each for each, first in self._first_counts.items() if count_of(each) > first + 1])
            # A script that creates its scheduler after `join` cannot pass it.
            for each in () if self._is_restored else self._held:
                advance_to(each, progress - 1)
        if count >= self.steps + 1:
            if not self.is_active:
                # A scheduler that steps once per epoch needs no help.
                self._begin([each for each in self._find() if 2 * count_of(each) >= progress - 1])
            self._add(1)
            self._skipping.update(self._held)
        elif count == 0 < self.steps:
            # The loop has turned out to take only its own number of steps.
            self._skipping.clear()
            for each in self._held:
                advance_to(each, count_of(each) + self.steps)
            self._add(-self.steps)

    def _add(self, steps: int) -> None:
        self.steps += steps
        self._data.further_steps += steps

    def _begin(self, schedulers: Sequence[Any]) -> None:
        self.is_active = True
        for each in schedulers:
            if each not in self._classes:
                self._classes[each] = type(each)
                self._held += [each] if self._further.ends_with_epoch(each) else []
                self._intercept(each)

    def release(self) -> None:
        for scheduler, original in self._classes.items():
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
