"""Lets a loop over epochs continue where an earlier process was, although it begins again at its first epoch."""

import itertools
import math
import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from torch.utils.data import DataLoader

from ..._core.share import length_of
from ..._core.split_data import is_cycled
from .dealt_loader import DealtLoader
from .split import base_of, is_stream


class Position:
    """Counts the passes over a loader, and the steps in them.

    After a restart, each completed pass yields one batch, whose step is ignored. So the code between epochs runs as it
    did before, and finds the variables that the inner loop sets. The interrupted pass yields its remaining batches.
    Which those are follows from the account of shared data, and for a loader outside of it from the count.
    """

    def __init__(self, loader: DataLoader[Any], on_pass: Callable[[bool], None], dealt: DealtLoader | None) -> None:
        """Tracks a loader until `release`. `on_pass` is told whether a pass that begins is a completed one."""
        self._loader = weakref.ref(base_of(loader))
        self._class = type(base_of(loader))
        self._length = length_of(loader)
        self._on_pass = on_pass
        self.dealt = dealt
        self._passes = 0
        # The passes without a step, such as evaluations, are repeated in full.
        self._idle: set[int] = set()
        self._open: int | None = None
        self._batches = 0
        # The latest step: its pass, its number in that pass, and whether the loop has taken no other step since.
        self._pass = self._steps = 0
        self._is_current = False
        self._first_step: tuple[int, int] | None = None
        self.batches_per_step = 1.0
        self._steps_per_pass: int | None = None
        # The pass in which to resume, and its completed steps. The earlier process had begun `_reached` passes.
        self._target = 0, 0
        self._reached = 0
        self._skip = 0
        self._track(base_of(loader))

    @property
    def is_behind(self) -> bool:
        """Whether the loop has yet to reach the pass in which the earlier process was."""
        return self._passes < self._reached

    def after_step(self) -> None:
        self._is_current = self._open is not None
        if self._open is None:
            return
        if self._open != self._pass:
            self._steps_per_pass = self._steps or self._steps_per_pass
            self._pass, self._steps, self._first_step = self._open, 0, None
        self._idle.discard(self._open)
        self._steps += 1
        # A wrapper may read ahead, so only the batches between steps count.
        self._first_step = batches, steps = self._first_step or (self._batches, self._steps)
        if self._steps > steps and self._batches > batches:
            ratio = (self._batches - batches) / (self._steps - steps)
            self.batches_per_step = round(ratio) if ratio > 0.75 else ratio
        if self.dealt is not None:
            self.dealt.passes.cursor.items_per_step = self.batches_per_step * self.dealt.items_per_batch

    def state_dict(self) -> dict[str, Any]:
        return {
            "pass": self._pass,
            "steps": self._steps,
            "is_current": self._is_current,
            "idle": sorted(each for each in self._idle if each < self._pass),
            "batches_per_step": self.batches_per_step,
            "steps_per_pass": self._steps_per_pass,
        }

    def load_state_dict(self, state: Mapping[str, Any], later_steps: int) -> None:
        """`later_steps` lie between this state and the weights. They are negative if the weights are older."""
        if state["pass"] == state["steps"] == 0:
            return
        self.batches_per_step, self._steps_per_pass = state["batches_per_step"], state["steps_per_pass"]
        self._idle = set(state["idle"])
        per_pass = self._steps_per_pass or math.ceil(self._length / self.batches_per_step)
        index, steps = state["pass"], state["steps"] + later_steps * state["is_current"]
        while steps < 0 < index:
            index -= 1
            steps += per_pass * (index not in self._idle)
        passes, steps = divmod(max(0, steps), per_pass) if per_pass else (0, max(0, steps))
        self._pass, self._steps = self._target = index + passes, steps
        self._reached = min(state["pass"] + 1, self._pass + (steps > 0))
        if self.dealt is not None:
            items = round(steps * self.batches_per_step * self.dealt.items_per_batch)
            self.dealt.passes.cursor.start = self._pass, items

    def release(self) -> None:
        self._skip = 0
        if self.dealt is not None:
            self.dealt.passes.is_active = False
        if (loader := self._loader()) is not None:
            loader.__class__ = self._class

    def _track(self, loader: DataLoader[Any]) -> None:
        """Python looks `__iter__` up in the class. Copies of the loader get the original one."""
        original: Any = self._class

        members = {
            "__iter__": lambda each: _Pass(each, self._run_pass),
            "__module__": original.__module__,
            "__reduce_ex__": lambda each, _: (object.__new__, (original,), vars(each)),
            "_index_sampler": property(lambda each: _Skipping(original._index_sampler.fget(each), lambda: self._skip)),
        }
        vars(loader)["_iterator"] = None
        loader.__class__ = type(original.__name__, (original,), members)

    def _run_pass(self, loader: DataLoader[Any], iterator: Callable[[], object]) -> Iterator[Any]:
        if self.dealt is not None and self.dealt.passes.is_active and self.dealt.passes.cursor.is_in_training_pass:
            # The loop evaluates on its training data in the middle of an epoch.
            yield from self.dealt.iterate(loader, self._class.__iter__)
            return
        index, (target, steps) = self._passes, self._target
        # `itertools.cycle` repeats the batches of its only pass, so that pass has to be whole.
        if index == 0 and self._target != (0, 0) and is_cycled(iterator()):
            self._pass, self._steps = target, steps = self._target = 0, 0
            self._reached = 0
        self._passes += 1
        if self.dealt is not None:
            self.dealt.passes.check_consumer(iterator())
            if self.dealt.passes.is_active:
                yield from self._run_dealt_pass(loader, self.dealt, index)
                return
        is_completed = index < target and index not in self._idle
        skipped = round(steps * self.batches_per_step) if index == target else 0
        # A sampler skips batches without loading them.
        self._skip, start = (0, skipped) if is_stream(loader) else (skipped, 0)
        self._on_pass(is_completed)
        if is_completed:
            yield from itertools.islice(self._class.__iter__(loader), 1)
            return
        if skipped == 0:
            self._idle.add(index)
        yield from self._count(index, itertools.islice(self._class.__iter__(loader), start, None))

    def _run_dealt_pass(self, loader: DataLoader[Any], dealt: DealtLoader, index: int) -> Iterator[Any]:
        passes, was_idle = dealt.passes, index in self._idle
        batches = dealt.iterate(loader, self._class.__iter__)
        first = list(itertools.islice(batches, 1))
        is_completed = passes.is_replay and not was_idle
        self._on_pass(is_completed)
        if is_completed:
            yield from first
            return
        self._idle.add(index)
        passes.cursor.is_delivering = True
        try:
            yield from self._count(index, itertools.chain(first, batches))
        finally:
            if index + 1 == self._passes:
                passes.cursor.is_delivering = False

    def _count(self, index: int, batches: Iterator[Any]) -> Iterator[Any]:
        self._open, self._batches = index, 0
        try:
            for batch in batches:
                self._batches += 1
                yield batch
        finally:
            if self._open == index:
                self._open = None


class _Pass:
    """Like a loader's own iterator, it has a length."""

    def __init__(
        self, loader: DataLoader[Any], run: Callable[[DataLoader[Any], Callable[[], object]], Iterator[Any]]
    ) -> None:
        # Without a cycle of references, a loop that breaks ends its pass at once.
        reference = weakref.ref(self)
        self._batches = run(loader, reference)
        self._loader = loader

    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        return next(self._batches)

    def __len__(self) -> int:
        return len(self._loader)


class _Skipping:
    """A sampler without its first items."""

    def __init__(self, sampler: Any, count: Callable[[], int]) -> None:
        self._sampler = sampler
        self._count = count

    def __iter__(self) -> Iterator[Any]:
        return itertools.islice(self._sampler, self._count(), None)

    def __len__(self) -> int:
        return len(self._sampler)
