"""Draws the items of one data set from the lanes that the sidecar has dealt. See peer/data/README.md."""

import collections
import heapq
import itertools
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any

LANES = 6
"""The lanes of one share, as in protocols/status/data-ledger.ts."""

Position = tuple[int, int]
"""An epoch, and the index of an item in that epoch of a share."""
Open = Callable[[int, int, int], Iterator[Any]]
"""Takes a share, an epoch and an index, and returns the items from there on."""

GONE = object()
"""Stands for an item that an iterator has passed, and cannot give again."""
_END = object()


class Cursor:
    """Always draws from the lane that is furthest behind. An item counts as trained on only once a step has used it.

    A loader may draw on another thread than that of the steps.
    """

    def __init__(self, key: Mapping[str, int], deal: Callable[[], Mapping[str, Any]], shard: int) -> None:
        self.key = key
        self.start: Position = 0, 0
        """Where a lane without a known position begins."""
        self.items_per_step: float | None = None
        """Set it if items are drawn ahead of their steps. Otherwise a step uses all that have been drawn."""
        self.scale = 1
        """The samples in an item that is a batch. The account counts samples, because batch sizes may differ."""
        self.own_items = self.other_items = self.steps = 0
        """What this process has trained on, from its own share and from the others."""
        self.pass_steps = 0
        self.ends_passes_early = False
        """Whether the loop has broken off a pass that had grown by the shares of others."""
        self.is_delivering = False
        """Whether a loader is in a pass, although it may have drawn all of its items."""
        self._deal, self._shard = deal, shard
        self._followed: Mapping[str, Any] | None = None
        self._trained: dict[int, Position] = {}
        self._drawn: dict[int, Position] = {}
        self._queue: list[tuple[int, int, int, int]] = []
        # Each drawn item, or end of an epoch, as its lane, the position after it, and its number of items.
        self._pending: collections.deque[tuple[int, Position, int]] = collections.deque()
        self._pass_items = self._earlier_other_items = self._last_epoch = 0
        # The epochs that the loop has passed over without a step, as for an evaluation.
        self._idle: set[int] = set()
        # The readers of the latest pass, until it ends.
        self._open: _Readers | None = None
        self._is_exhausted = False
        self._lock = threading.RLock()

    @property
    def shares(self) -> int:
        return int(self._deal()["shares"])

    @property
    def is_resumed(self) -> bool:
        """Whether another process has trained on this peer's lanes, and this one has not yet."""
        return self.steps == 0 and self.first() > (0, LANES - 1)

    @property
    def is_in_training_pass(self) -> bool:
        return self.pass_steps > 0 and (self._open is not None or self.is_delivering)

    def first(self) -> Position:
        """Returns the position of the next item."""
        with self._lock:
            self._follow()
            return self._queue[0][:2]

    def own_position(self) -> Position:
        with self._lock:
            self._follow()
            return self._trained[self._shard * LANES]

    def draw(self, last_epoch: int, open_share: Open) -> Iterator[Any]:
        """Yields the items up to the end of an epoch. Call `end_pass` before the next call."""
        readers = self._open = _Readers(open_share)
        self._last_epoch = last_epoch
        try:
            while True:
                with self._lock:
                    self._follow()
                    epoch, index, _, lane = self._queue[0]
                    if epoch > last_epoch:
                        self._is_exhausted = True
                        self._use(self._pass_items)
                        return
                item = _END if epoch in self._idle else readers.read(lane // LANES, epoch, index)
                is_item = item is not _END and item is not GONE
                with self._lock:
                    after = (epoch + 1, lane % LANES) if item is _END else (epoch, index + LANES)
                    self._move(lane, after)
                    self._pending.append((lane, after, is_item))
                if is_item:
                    yield item
        finally:
            if self._open is readers:
                self._open = None

    def end_pass(self, next_epoch: int | None) -> None:
        """Gives up what the last pass has left of the epochs before `next_epoch`. With None, it is drawn again."""
        with self._lock:
            if self._is_exhausted and self.pass_steps > 0:
                self._use(None)
            is_longer = self.other_items > self._earlier_other_items
            self.ends_passes_early |= is_longer and not self._is_exhausted
            self._earlier_other_items = self.other_items
            if self.pass_steps == 0 and next_epoch == self._last_epoch + 1:
                self._idle.update([self._last_epoch] if any(count for *_, count in self._pending) else [])
            # A loop that takes a fixed number of batches per epoch would never reach the end of a longer one.
            elif next_epoch is not None and not is_longer:
                for *_, lane in self._queue:
                    self._trained[lane] = max(self._trained[lane], (next_epoch, lane % LANES))
            self._pending.clear()
            self._drawn, self._followed = dict(self._trained), None
            self._pass_items = self.pass_steps = 0
            self._is_exhausted = False

    def use_drawn(self) -> None:
        """Counts all drawn items as trained on, where an epoch ends in the middle of a pass."""
        with self._lock:
            self._use(None)
            self._pass_items = self.pass_steps = 0

    def after_step(self) -> bool:
        """Returns whether the step has used this data."""
        with self._lock:
            # A loader that reads ahead reaches the end before the last steps of its pass.
            is_draining = self._is_exhausted and bool(self._pending) and (self.pass_steps > 0 or self.is_delivering)
            if self._open is None and not is_draining:
                return False
            self.steps += 1
            self.pass_steps += 1
            self._use(None if self.items_per_step is None else round(self.pass_steps * self.items_per_step))
            return True

    def before_finish(self) -> None:
        """A loader may have dropped its last samples."""
        with self._lock:
            if self._is_exhausted and self.pass_steps > 0:
                self._use(None)

    def report(self) -> tuple[dict[str, Any], set[int]]:
        """Returns an entry of a `DataReport`, and the lanes with items that await their step."""
        with self._lock:
            lanes = [[lane, epoch, index // LANES * self.scale] for lane, (epoch, index) in self._trained.items()]
            busy = {lane for lane, _, _ in self._pending}
            kept = busy | {each[-1] for each in self._queue} | {self._shard * LANES}
            self._trained = {lane: position for lane, position in self._trained.items() if lane in kept}
        per_step = self.scale * (self.own_items + self.other_items) / max(1, self.steps)
        return {**self.key, "itemsPerStep": per_step, "lanes": lanes}, busy

    def _use(self, items: int | None) -> None:
        """Counts pending items as trained on, until the pass has this many. None stands for all."""
        pending = self._pending
        while pending and self.pass_steps > 0 and (items is None or self._pass_items < items or not pending[0][2]):
            lane, position, count = pending.popleft()
            self._trained[lane] = max(self._trained.get(lane, position), position)
            self._pass_items += count
            if lane // LANES == self._shard:
                self.own_items += count
            else:
                self.other_items += count

    def _follow(self) -> None:
        deal = self._deal()
        if deal is self._followed:
            return
        sets = (each for each in deal["sets"] if all(each[name] == value for name, value in self.key.items()))
        known = {lane: (epoch, taken // self.scale) for each in sets for lane, epoch, taken in each["lanes"]}
        for lane in deal["lanes"]:
            offset, (epoch, index) = lane % LANES, self.start
            if lane in known or lane not in self._trained:
                epoch, taken = known.get(lane, (epoch, max(0, -((offset - index) // LANES))))
                position = epoch, taken * LANES + offset
                self._trained[lane] = max(self._trained.get(lane, position), position)
            self._drawn[lane] = max(self._drawn.get(lane, (0, 0)), self._trained[lane])
        self._followed = deal
        self._queue = sorted(map(self._entry_of, deal["lanes"]))

    def _move(self, lane: int, position: Position) -> None:
        self._drawn[lane] = max(self._drawn.get(lane, position), position)
        if self._queue[0][-1] == lane:
            heapq.heapreplace(self._queue, self._entry_of(lane))
        else:
            self._followed = None

    def _entry_of(self, lane: int) -> tuple[int, int, int, int]:
        """The shares of a stream take turns, which rotate with each epoch."""
        epoch, index = self._drawn[lane]
        return epoch, index, (lane // LANES - epoch) % self.shares, lane


class _Readers:
    """Has an iterator for each share. A lane that is behind it needs a new one."""

    def __init__(self, open_share: Open) -> None:
        self._open = open_share
        self._readers: dict[int, tuple[int, int, Iterator[Any]]] = {}

    def read(self, share: int, epoch: int, index: int) -> Any:
        reader = self._readers.get(share)
        if reader is None or reader[0] != epoch or reader[1] > index:
            reader = epoch, index, self._open(share, epoch, index)
        _, position, items = reader
        self._readers[share] = epoch, index + 1, items
        return next(items if position == index else itertools.islice(items, index - position, None), _END)
