"""One peer's share of an iterable dataset."""

from __future__ import annotations

import importlib
import itertools
import sys
from collections.abc import Iterator, Sized
from typing import Any

import torch
from torch.utils.data import IterableDataset, get_worker_info

from ..._core.split_data import Passes
from .stream_head import StreamHead

# Far more than any loader has. Each worker takes one counter.
MAX_WORKERS = 1024


class StreamShare(IterableDataset[Any]):
    """One peer's share of a stream. Each iteration rotates the shares, and passes the epoch on to `set_epoch`."""

    def __init__(self, stream: Any, shard: int, peers: int, unit: int) -> None:
        self.whole = self.stream = stream
        self._shard = shard
        self._peers = peers
        self.unit = unit
        self.place = shard, peers
        self.passes: Passes | None = None
        """Only for a share that the loop iterates itself."""
        self.head: StreamHead | None = None
        self._next_pass = 0
        self._skipped = 0, 1
        # A loader's workers are new processes in each epoch, so each counts its epochs in shared memory.
        self._epochs = torch.zeros(MAX_WORKERS, dtype=torch.int64, device="cpu").share_memory_()  # type: ignore[no-untyped-call]
        self._has_skipped = torch.zeros(MAX_WORKERS, dtype=torch.bool, device="cpu").share_memory_()  # type: ignore[no-untyped-call]

    def watch_head(self) -> StreamHead | None:
        """Call it before the first pass. Returns None if each peer reads only its own files."""
        self.head = StreamHead() if self.stream is self.whole else None
        return self.head

    def next_pass(self) -> int:
        """Counts a pass of the loop, which may take several iterations, and returns its epoch."""
        self._next_pass += 1
        return self._next_pass - 1

    def __iter__(self) -> Iterator[Any]:
        if self.passes is None or get_worker_info() is not None:
            return self._after_skipped()
        passes, epoch = self.passes, self.next_pass()

        def open_share(share: int, epoch: int, first: int) -> Iterator[Any]:
            return itertools.islice(self.other(share, passes.data.shares, epoch), first, None)

        return passes.iterate(epoch, open_share, lambda: self._samples(epoch))

    def set_epoch(self, epoch: int) -> None:
        self._next_pass = epoch
        self.read_epoch(epoch)

    def read_epoch(self, epoch: int) -> None:
        """Sets the epoch of the next iteration only."""
        self._epochs.fill_(epoch)

    def skip(self, batches: int, batch_size: int) -> None:
        """Makes the next iteration begin after these batches of a loader, even if those span several epochs."""
        self._skipped = batches, batch_size

    def other(self, share: int, shares: int, epoch: int) -> StreamShare:
        """Returns any share of the same stream, which begins with this epoch."""
        other = stream_share(self, share, shares, self.unit)
        other.set_epoch(epoch)
        return other

    def _after_skipped(self) -> Iterator[Any]:
        worker = get_worker_info()
        slot, workers = (0, 1) if worker is None else (worker.id % MAX_WORKERS, worker.num_workers)
        batches, batch_size = self._skipped
        # The workers take turns.
        left = 0 if self._has_skipped[slot] else len(range(slot, batches, workers)) * batch_size
        self._has_skipped[slot] = True
        while True:
            epoch = int(self._epochs[slot])
            self._epochs[slot] = epoch + 1
            count = 0
            for count, sample in enumerate(self._samples(epoch), 1):
                if count > left:
                    yield sample
            if count > left or count == 0:
                return
            left = max(0, left - -(-count // batch_size) * batch_size)

    def _samples(self, epoch: int) -> Iterator[Any]:
        if hasattr(self.stream, "set_epoch"):
            self.stream.set_epoch(epoch)
        worker, stream = get_worker_info(), self.stream
        if self.head is not None and epoch == 0 and (worker is None or worker.id == 0):
            stream = self.head.watch(stream)
        for position, sample in enumerate(stream):
            if (position // self.unit + epoch) % self._peers == self._shard:
                yield sample


class _SizedStreamShare(StreamShare):
    def __len__(self) -> int:
        """An upper bound, because the length of a share depends on the epoch."""
        return int(-(-len(self.stream) // (self._peers * self.unit)) * self.unit)


def stream_share(stream: Any, shard: int, peers: int, unit: int = 1) -> StreamShare:
    stream = stream.whole if isinstance(stream, StreamShare) else stream
    datasets = sys.modules.get("datasets")
    if datasets is not None and isinstance(stream, datasets.IterableDataset) and unit == 1:
        # It gives whole files to each peer if it can, which saves downloading the others.
        share = StreamShare(stream, 0, 1, unit)
        share.place = shard, peers
        share.stream = importlib.import_module("datasets.distributed").split_dataset_by_node(stream, shard, peers)
        return share
    return (_SizedStreamShare if isinstance(stream, Sized) else StreamShare)(stream, shard, peers, unit)
