"""The data that a loop has split: its passes follow the sidecar's deals, and its steps are reported back."""

from __future__ import annotations

import collections
import gc
import itertools
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from .cursor import GONE, Cursor, Open

# As in protocols/status/data-ledger.ts.
MAX_DATA_SETS = 4


class SplitData:
    def __init__(self, shard: int, deal: Mapping[str, Any], ends_by_steps: bool, has_own_checkpoint: bool) -> None:
        self.shard = shard
        self.deal = deal
        self.has_own_checkpoint = has_own_checkpoint
        self.skips_epochs = ends_by_steps or has_own_checkpoint
        """Otherwise the loop counts its epochs from the first, and has to pass through those that are complete."""
        self.continues_passes = False
        """Whether a pass that the loop breaks off goes on in its next one, instead of being given up."""
        self.steps = 0
        self.further_steps = 0
        """The steps on the shares of other peers, by which the epochs have grown. Earlier processes count too."""
        self.fixed_shares: set[tuple[int, int]] = set()
        """The lengths and seeds of the shares that can be indexed, and have never been drawn anew."""
        self.loaders: weakref.WeakSet[Passes] = weakref.WeakSet()
        self._ordinals: collections.Counter[int] = collections.Counter()
        self._cursors: weakref.WeakSet[Cursor] = weakref.WeakSet()
        # The data that the loop has trained on, with the latest last.
        self._trained: list[Cursor] = []

    @property
    def shares(self) -> int:
        return int(self.deal["shares"])

    @property
    def has_fixed_share(self) -> bool:
        return bool(self.fixed_shares) and not self._trained

    def add(self, size: int) -> Passes:
        """Takes the number of items, or 0 for a stream."""
        cursor = Cursor({"size": size, "ordinal": self._ordinals[size]}, lambda: self.deal, self.shard)
        self._ordinals[size] += 1
        self._cursors.add(cursor)
        return Passes(self, cursor)

    def add_stream(self) -> Passes | None:
        """A script with a checkpoint of its own may have restored its stream too, so that one skips nothing."""
        return None if self.has_own_checkpoint else self.add(0)

    def after_step(self) -> None:
        self.steps += 1
        for cursor in sorted(self._cursors, key=lambda each: tuple(each.key.values())):
            if cursor.after_step() and self._trained[-1:] != [cursor]:
                self._trained = [*(each for each in self._trained if each is not cursor), cursor][-MAX_DATA_SETS:]

    def report(self, is_last: bool = False) -> dict[str, Any]:
        for cursor in self._trained if is_last else ():
            cursor.before_finish()
        reports = [each.report() for each in self._trained]
        busy = {*self.deal["lanes"]}.union(*(lanes for _, lanes in reports))
        return {"sets": [entry for entry, _ in reports], "busy": sorted(busy), "furtherSteps": self.further_steps}


class Passes:
    """The passes of a loop over one data set. A copy in another process, such as a loader's worker, is inactive."""

    def __init__(self, data: SplitData, cursor: Cursor) -> None:
        self.data, self.cursor = data, cursor
        self.is_active = True
        """Whether the passes follow the account. Otherwise each has the peer's own share, whole."""
        self.is_replay = False
        """Whether the latest pass is an epoch that other processes have completed."""
        self.min_items = 1
        """A loader that drops its last batch yields nothing from fewer."""
        self._last_epoch: int | None = None
        self._skipped_epochs = self._inner_passes = 0
        self._is_resumed = False

    def __reduce__(self) -> tuple[Any, ...]:
        return type(None), ()

    def run(self, epoch: int, open_share: Open, whole: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Yields the pass that the loop counts as `epoch`. `whole` returns its own share of that epoch."""
        self.is_replay = False
        begun = self._begin(epoch) if self.is_active else None
        if begun is None:
            yield from whole()
            return
        items = self.cursor.draw(begun, open_share)
        first = list(itertools.islice(items, self.min_items))
        if len(first) < self.min_items and self.data.skips_epochs:
            # The previous process has stopped at the very end of an epoch.
            self._skipped_epochs += 1
            self._last_epoch = begun + 1
            self.cursor.end_pass(begun + 1)
            yield from self.cursor.draw(begun + 1, open_share)
        elif len(first) < self.min_items:
            self.is_replay, steps = True, self.data.steps
            yield from itertools.takewhile(lambda _: self.data.steps == steps, whole())
        else:
            yield from first
            yield from items

    def iterate(self, epoch: int, open_share: Open, whole: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Like `run`, for an iterator that the loop itself holds."""

        def items() -> Iterator[Any]:
            self.check_consumer(reference())
            yield from self.run(epoch, open_share, whole)

        iterator = items()
        reference = weakref.ref(iterator)
        return iterator

    def check_consumer(self, iterator: object) -> None:
        """`itertools.cycle` repeats the items of its only pass, so that pass has to be whole."""
        if self.is_active and self._last_epoch is None and self.cursor.is_resumed and is_cycled(iterator):
            self.is_active = False

    def _begin(self, epoch: int) -> int | None:
        """Returns the epoch in the account, or None for a pass inside another one, or one that repeats an epoch."""
        cursor, last = self.cursor, self._last_epoch
        if cursor.is_in_training_pass:
            self._inner_passes += 1
            return None
        if last is not None:
            # Those are no epochs, because a resumed loop does not make them again.
            self._skipped_epochs -= max(0, min(self._inner_passes, epoch + self._skipped_epochs - last - 1))
        self._inner_passes = 0
        epoch += self._skipped_epochs
        if cursor.steps == 0:
            cursor.start = max(cursor.start, (epoch, 0))
        elif last is not None and epoch <= last and cursor.pass_steps > 0:
            self.is_active = False
            return None
        # A resumed loop may look at its data before it trains.
        has_looked = self.data.skips_epochs and cursor.steps == 0 and self._is_resumed
        is_repeated = last is not None and (has_looked or self.data.continues_passes)
        cursor.end_pass(None if last is None or is_repeated or epoch <= last else epoch)
        if last is None:
            self._is_resumed = cursor.first() > (epoch, 0)
        begun = cursor.first()[0] if is_repeated else max(epoch, cursor.first()[0] * self.data.skips_epochs)
        self._skipped_epochs += begun - epoch
        self._last_epoch = begun
        return begun


def is_cycled(iterator: object) -> bool:
    """An iterator has no reference to its consumer, so this searches."""
    return any(type(each) is itertools.cycle for each in gc.get_referrers(iterator))


def share_of_stream(stream: Iterable[Any], share: int, shares: int, epoch: int, first: int = 0) -> Iterator[Any]:
    """The shares take turns, which rotate with each epoch."""
    return itertools.islice(stream, first * shares + (share - epoch) % shares, None, shares)


def share_of_iterator(iterator: Iterator[Any], shard: int, peers: int, data: SplitData | None) -> Iterator[Any]:
    """An iterator has one pass, from which all lanes read."""
    passes = None if data is None else data.add_stream()
    if passes is None:
        return share_of_stream(iterator, shard, peers, 0)
    shares, read = passes.data.shares, 0

    def open_share(share: int, epoch: int, first: int) -> Iterator[Any]:
        nonlocal read
        for position in itertools.count(first * shares + (share - epoch) % shares, shares):
            if position < read:
                yield GONE
                continue
            items, read = list(itertools.islice(iterator, position - read, position - read + 1)), position + 1
            if not items:
                return
            yield items[0]

    return passes.iterate(0, open_share, lambda: share_of_stream(iterator, shard, peers, 0))
