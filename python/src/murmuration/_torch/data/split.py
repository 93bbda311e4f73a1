"""Gives each peer its share of a data loader, a dataset or a stream that is the same on all peers."""

import copy
import importlib
import itertools
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
from typing import Any

import torch
from torch.utils.data import (
    BatchSampler,
    DataLoader,
    Dataset,
    DistributedSampler,
    IterableDataset,
    get_worker_info,
)

from ..._core.share import Share
from ..group import Group
from .sampler import CyclingShardSampler, ShardSampler, is_builtin

# Far more than any loader has. Each worker takes one counter.
MAX_WORKERS = 1024
MAX_WRAPPERS = 3


def split(data: Any, shard: int, peers: int, seed: int) -> Any:
    """See `Swarm.split`."""
    if isinstance(data, DataLoader):
        loader = copy.copy(data)
        if "base_dataloader" in vars(loader):
            vars(loader)["base_dataloader"] = copy.copy(base_of(loader))
        split_loader(loader, shard, peers, seed)
        return loader
    if (name := _loader_attribute(data)) is not None:
        wrapper = copy.copy(data)
        vars(wrapper)[name] = split(vars(data)[name], shard, peers, seed)
        return wrapper
    if isinstance(data, (str, bytes, Mapping)) or not (isinstance(data, Iterable) or hasattr(data, "__getitem__")):
        raise TypeError(f"data must be a DataLoader, a dataset or an iterable, but got {type(data).__name__}")
    if isinstance(data, Sized) and hasattr(data, "__getitem__") and not isinstance(data, IterableDataset):
        return DatasetShare(data, shard, peers, seed)
    if isinstance(data, Iterator) and not isinstance(data, IterableDataset):
        return itertools.islice(data, shard, None, peers)
    return _share_of_stream(data, shard, peers)


def inner_loader(data: Any) -> DataLoader[Any] | None:
    """Returns a `DataLoader`, or the one inside a wrapper such as a prefetcher. Returns None for any other data."""
    while (name := _loader_attribute(data)) is not None:
        data = vars(data)[name]
    return data if isinstance(data, DataLoader) else None


def _loader_attribute(data: Any, depth: int = MAX_WRAPPERS) -> str | None:
    """Returns the attribute with the only loader of a wrapper that has not started iterating."""
    if depth == 0 or isinstance(data, (DataLoader, Dataset)) or not isinstance(data, Iterable):
        return None
    attributes = getattr(data, "__dict__", {})
    names = [
        key for key, each in attributes.items() if isinstance(each, DataLoader) or _loader_attribute(each, depth - 1)
    ]
    has_started = any(isinstance(each, Iterator) for each in attributes.values())
    return names[0] if len(names) == 1 and not has_started else None


def split_loader(loader: Any, shard: int, peers: int, seed: int) -> None:
    """Makes a loader yield only this peer's share of each epoch."""
    if peers == 1 or is_split_by_hand(loader):
        return
    if not is_splittable(loader):
        raise TypeError(f"{type(loader).__name__} has started iterating; create it from swarm.split(dataset) instead")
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


def is_splittable(loader: Any) -> bool:
    """A loader that has started an iterator of its own would keep using it."""
    attributes = vars(base_of(loader)).items()
    return not any(isinstance(value, Iterator) for name, value in attributes if name not in ("_iterator", "dataset"))


def is_stream(loader: Any) -> bool:
    return isinstance(loader.dataset, IterableDataset)


def split_stream(loader: Any, shard: int, peers: int, unit: int = 1) -> None:
    """Replaces the iterable dataset of a loader with this peer's share, in runs of `unit` samples."""
    base = base_of(loader)
    vars(base).update(dataset=_share_of_stream(base.dataset, shard, peers, unit), _iterator=None)


class DatasetShare(Share, Dataset[Any]):
    def _select(self, index: Any) -> Any:
        return torch.tensor(self._indices, dtype=torch.int64)[index].tolist()


class StreamShare(IterableDataset[Any]):
    """One peer's share of a stream. Each iteration rotates the shares, and passes the epoch on to `set_epoch`."""

    def __init__(self, stream: Any, shard: int, peers: int, unit: int) -> None:
        self.whole = self.stream = stream
        self._shard = shard
        self._peers = peers
        self._unit = unit
        # A loader's workers are new processes in each epoch, so each counts its epochs in shared memory.
        self._epochs = torch.zeros(MAX_WORKERS, dtype=torch.int64, device="cpu").share_memory_()  # type: ignore[no-untyped-call]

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
    stream = stream.whole if isinstance(stream, StreamShare) else stream
    datasets = sys.modules.get("datasets")
    if datasets is not None and isinstance(stream, datasets.IterableDataset) and unit == 1:
        # It gives whole files to each peer if it can, which saves downloading the others.
        share = StreamShare(stream, 0, 1, unit)
        share.stream = importlib.import_module("datasets.distributed").split_dataset_by_node(stream, shard, peers)
        return share
    return (_SizedStreamShare if isinstance(stream, Sized) else StreamShare)(stream, shard, peers, unit)


def is_split_by_hand(loader: Any) -> bool:
    """Without a process group, a `DistributedSampler` with several replicas can only be dealing to the peers."""
    sampler = loader.sampler
    return isinstance(sampler, DistributedSampler) and sampler.num_replicas > 1 and not Group().is_distributed


def _unsplit(sampler: Any) -> Any:
    """Splitting again, as after a second `join`, replaces the first split."""
    return sampler.sampler if isinstance(sampler, ShardSampler) else sampler


def base_of(loader: Any) -> Any:
    """Accelerate wraps a loader."""
    return vars(loader).get("base_dataloader", loader)


def _replace_sampler(loader: Any, wrap: Callable[[Any, int, int], ShardSampler]) -> None:
    """Calls `wrap` with a loader's sampler, its unit, and its number of items per batch, and installs the result."""
    # DataLoader forbids assigning to these attributes. Persistent workers would keep the old sampler.
    attributes = vars(base_of(loader))
    attributes["_iterator"] = None
    if attributes["batch_sampler"] is None:
        attributes["sampler"] = wrap(_unsplit(attributes["sampler"]), 1, 1)
        return
    holder, key = attributes, "batch_sampler"
    while (inner_key := _wrapped_key(holder[key])) is not None:
        holder[key] = copy.copy(holder[key])
        holder, key = vars(holder[key]), inner_key
    batches = holder[key]
    if type(batches) is not BatchSampler:
        holder[key] = wrap(_unsplit(batches), 1, 1)
        return
    inner = _unsplit(batches.sampler)
    sampler = wrap(inner, _unit_of(inner, batches.batch_size), batches.batch_size)
    holder[key] = BatchSampler(sampler, batches.batch_size, batches.drop_last)
    attributes["sampler"] = sampler


def _wrapped_key(batches: Any) -> str | None:
    """Returns the attribute that holds the real batch sampler, if this one only deals or repeats its batches."""
    if type(batches).__module__.startswith("accelerate"):
        return "batch_sampler"
    is_endless = not isinstance(batches, Sized)
    return "sampler" if is_endless and isinstance(getattr(batches, "sampler", None), BatchSampler) else None


def _unit_of(sampler: Any, batch_size: int) -> int:
    """Returns how many consecutive indices must stay together. A custom sampler may have composed each batch."""
    if is_builtin(sampler):
        return 1
    # TRL's RepeatSampler repeats each prompt for its group of completions, and each batch of prompts for several steps.
    if all(hasattr(sampler, name) for name in ("mini_repeat_count", "batch_size", "repeat_count")):
        return int(sampler.mini_repeat_count * sampler.batch_size * sampler.repeat_count)
    return batch_size
