"""Gives each peer different samples from a data loader that is the same on all peers."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import Any

from torch.utils.data import BatchSampler, Sampler


class ShardSampler(Sampler[int]):
    """Deals the indices of another sampler to the peers in turn, as `DistributedSampler` deals them to ranks.

    The `Trainer` plans its steps before the number of peers is known, so the length has to stay the same. An epoch
    therefore makes `peers` passes over the sampler, and takes a different share of each.
    """

    def __init__(self, sampler: Any, shard: int, peers: int, skip: int) -> None:
        self._sampler = sampler
        self._shard = shard
        self._peers = peers
        self._skip = skip
        self._epoch = 0

    def __len__(self) -> int:
        return len(self._sampler)

    def __iter__(self) -> Iterator[int]:
        epochs, start = divmod(self._skip, len(self))
        passes = itertools.count((self._epoch + epochs) * self._peers)
        indices = itertools.chain.from_iterable(map(self._share, passes))
        return itertools.islice(indices, start, start + len(self))

    def set_epoch(self, epoch: int) -> None:
        self._epoch = epoch

    def _share(self, number: int) -> Iterator[int]:
        if hasattr(self._sampler, "set_epoch"):
            self._sampler.set_epoch(number)
        return itertools.islice(self._sampler, (self._shard + number) % self._peers, None, self._peers)


def shard_loader(loader: Any, shard: int, peers: int, skip: int) -> bool:
    """Makes a loader yield this peer's share, less its first `skip` samples. Returns False if it has no sampler."""
    batches = loader.batch_sampler
    # In a process group, Accelerate wraps the batch sampler to deal its batches to the ranks.
    batches = getattr(batches, "batch_sampler", batches)
    if type(batches) is not BatchSampler or not hasattr(batches.sampler, "__len__"):
        return False
    batches.sampler = ShardSampler(batches.sampler, shard, peers, skip)
    return True
