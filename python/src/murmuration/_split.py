"""Gives each peer its share of a data loader, a dataset or a stream that is the same on all peers."""

from __future__ import annotations

import copy
import importlib
import itertools
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
from typing import Any

import torch
from torch.utils.data import BatchSampler, DataLoader, Dataset, IterableDataset, RandomSampler, get_worker_info

from ._sampler import CyclingShardSampler, ShardSampler, is_builtin

MAX_WORKERS = 1024


def split(data: Any, shard: int, peers: int, seed: int) -> Any:
    """See `Swarm.split`."""
    if isinstance(data, DataLoader):
        loader = copy.copy(data)
        if "base_dataloader" in vars(loader):
            vars(loader)["base_dataloader"] = copy.copy(_base_of(loader))
        split_loader(loader, shard, peers, seed)
        return loader
    if isinstance(data, (str, bytes, Mapping)) or not (isinstance(data, Iterable) or hasattr(data, "__getitem__")):
        raise TypeError(f"data must be a DataLoader, a dataset or an iterable, but got {type(data).__name__}")
    if isinstance(data, Sized) and hasattr(data, "__getitem__") and not isinstance(data, IterableDataset):
        return DatasetShare(data, shard, peers, seed)
    if isinstance(data, Iterator) and not isinstance(data, IterableDataset):
        return itertools.islice(data, shard, None, peers)
    return _share_of_stream(data, shard, peers)


def split_loader(loader: Any, shard: int, peers: int, seed: int) -> None:
    """Makes a loader yield only this peer's share of each epoch."""
    if peers == 1:
        return
    if is_stream(loader):
        split_stream(loader, shard, peers)
    else:
        _replace_sampler(loader, lambda sampler, unit, _: ShardSampler(sampler, shard, peers, seed, unit))


def cycle_loader(loader: Any, shard: int, peers: int, seed: int, skipped_batches: int) -> None:
    """Gives each peer different samples without shortening an epoch. The loader must have a length."""

    def wrap(sampler: Any, unit: int, batch_size: int) -> ShardSampler:
        return CyclingShardSampler(sampler, shard, peers, seed, unit, skipped_batches * batch_size)

    if peers > 1 or skipped_batches > 0:
        _replace_sampler(loader, wrap)


def is_stream(loader: Any) -> bool:
    return isinstance(loader.dataset, IterableDataset)


def split_stream(loader: Any, shard: int, peers: int, unit: int = 1) -> None:
    """Replaces the iterable dataset of a loader with this peer's share, in runs of `unit` samples."""
    base = _base_of(loader)
    vars(base).update(dataset=_share_of_stream(base.dataset, shard, peers, unit), _iterator=None)


class DatasetShare(Dataset[Any]):
    """One peer's random share of a map-style dataset. Each iteration over it, or `set_epoch`, draws a new one."""

    def __init__(self, dataset: Any, shard: int, peers: int, seed: int) -> None:
        self.dataset = dataset
        shuffled = RandomSampler(range(len(dataset))) if len(dataset) > 0 else ()
        self._sampler = ShardSampler(shuffled, shard, peers, seed)
        self._indices = list(self._sampler)
        self._is_iterated = False

    def __len__(self) -> int:
        return len(self._indices)

    def __getitem__(self, index: int) -> Any:
        return self.dataset[self._indices[index]]

    def __iter__(self) -> Iterator[Any]:
        if self._is_iterated:
            self._indices = list(self._sampler)
        self._is_iterated = True
        return (self.dataset[index] for index in self._indices)

    def set_epoch(self, epoch: int) -> None:
        self._sampler.set_epoch(epoch)
        self._indices = list(self._sampler)
        self._is_iterated = False


class StreamShare(IterableDataset[Any]):
    """One peer's share of a stream. Each iteration rotates the shares, and passes the epoch on to `set_epoch`."""

    def __init__(self, stream: Any, shard: int, peers: int, unit: int) -> None:
        self.stream = stream
        self._shard = shard
        self._peers = peers
        self._unit = unit
        # A loader's workers are new processes in each epoch, so each counts its epochs in shared memory.
        self._epochs = torch.zeros(MAX_WORKERS, dtype=torch.int64).share_memory_()  # type: ignore[no-untyped-call]

    def __iter__(self) -> Iterator[Any]:
        worker = get_worker_info()
        slot = 0 if worker is None else worker.id % MAX_WORKERS
        epoch = int(self._epochs[slot])
        self._epochs[slot] = epoch + 1
        if hasattr(self.stream, "set_epoch"):
            self.stream.set_epoch(epoch)
        for position, sample in enumerate(self.stream):
            if (position // self._unit + epoch) % self._peers == self._shard:
                yield sample

    def set_epoch(self, epoch: int) -> None:
        self._epochs.fill_(epoch)


class _SizedStreamShare(StreamShare):
    def __len__(self) -> int:
        """An upper bound, because the length of a share depends on the epoch."""
        return int(-(-len(self.stream) // (self._peers * self._unit)) * self._unit)


def _share_of_stream(stream: Any, shard: int, peers: int, unit: int = 1) -> StreamShare:
    datasets = sys.modules.get("datasets")
    if datasets is not None and isinstance(stream, datasets.IterableDataset) and unit == 1:
        # It gives whole files to each peer if it can, which saves downloading the others.
        share = importlib.import_module("datasets.distributed").split_dataset_by_node(stream, shard, peers)
        return StreamShare(share, 0, 1, unit)
    return (_SizedStreamShare if isinstance(stream, Sized) else StreamShare)(stream, shard, peers, unit)


def _base_of(loader: Any) -> Any:
    """Accelerate wraps a loader."""
    return vars(loader).get("base_dataloader", loader)


def _replace_sampler(loader: Any, wrap: Callable[[Any, int, int], ShardSampler]) -> None:
    """Calls `wrap` with a loader's sampler, its unit, and its number of items per batch, and installs the result."""
    # DataLoader forbids assigning to these attributes. Persistent workers would keep the old sampler.
    attributes = vars(_base_of(loader))
    attributes["_iterator"] = None
    if attributes["batch_sampler"] is None:
        attributes["sampler"] = wrap(attributes["sampler"], 1, 1)
        return
    holder = attributes
    # In a process group, Accelerate wraps the batch sampler to deal its batches to the ranks.
    while type(holder["batch_sampler"]).__module__.startswith("accelerate"):
        holder["batch_sampler"] = copy.copy(holder["batch_sampler"])
        holder = vars(holder["batch_sampler"])
    batches = holder["batch_sampler"]
    if type(batches) is not BatchSampler:
        holder["batch_sampler"] = wrap(batches, 1, 1)
        return
    sampler = wrap(batches.sampler, _unit_of(batches), batches.batch_size)
    holder["batch_sampler"] = BatchSampler(sampler, batches.batch_size, batches.drop_last)
    attributes["sampler"] = sampler


def _unit_of(batches: BatchSampler) -> int:
    """Returns how many consecutive indices must stay together. A custom sampler may have composed each batch."""
    sampler: Any = batches.sampler
    if is_builtin(sampler):
        return 1
    # TRL's RepeatSampler repeats each prompt for its group of completions, and each batch of prompts for several steps.
    if all(hasattr(sampler, name) for name in ("mini_repeat_count", "batch_size", "repeat_count")):
        return int(sampler.mini_repeat_count * sampler.batch_size * sampler.repeat_count)
    return batches.batch_size
