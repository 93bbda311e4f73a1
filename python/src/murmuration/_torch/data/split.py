"""Gives each peer its share of a data loader, a dataset or a stream that is the same on all peers."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable, Iterator, Mapping, Sized
from typing import Any

import torch
from torch.utils.data import (
    BatchSampler,
    DataLoader,
    Dataset,
    DistributedSampler,
    IterableDataset,
)

from ..._core.share import Share
from ..._core.split_data import SplitData, share_of_iterator
from ..group import Group
from .sampler import CyclingShardSampler, ShardSampler, is_builtin
from .stream_share import StreamShare, stream_share

MAX_WRAPPERS = 3


def split(data: Any, shard: int, peers: int, seed: int, account: SplitData | None = None) -> Any:
    """See `Swarm.split`. A loader follows the account only once it has a `Position`."""
    if isinstance(data, DataLoader):
        loader = copy.copy(data)
        if "base_dataloader" in vars(loader):
            vars(loader)["base_dataloader"] = copy.copy(base_of(loader))
        split_loader(loader, shard, peers, seed, account is not None and account.shares > 1)
        return loader
    if (name := _loader_attribute(data)) is not None:
        wrapper = copy.copy(data)
        vars(wrapper)[name] = split(vars(data)[name], shard, peers, seed, account)
        return wrapper
    if isinstance(data, (str, bytes, Mapping)) or not (isinstance(data, Iterable) or hasattr(data, "__getitem__")):
        raise TypeError(f"data must be a DataLoader, a dataset or an iterable, but got {type(data).__name__}")
    if isinstance(data, Sized) and hasattr(data, "__getitem__") and not isinstance(data, IterableDataset):
        return DatasetShare(data, shard, peers, seed, account)
    if isinstance(data, Iterator) and not isinstance(data, IterableDataset):
        return share_of_iterator(data, shard, peers, account)
    share = stream_share(data, shard, peers)
    share.passes = None if account is None else account.add_stream()
    return share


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


def split_loader(loader: Any, shard: int, peers: int, seed: int, is_needed: bool = False) -> None:
    """Makes a loader yield only this peer's share of each epoch. That of a single peer stays unless `is_needed`."""
    if (peers == 1 and not (is_needed and is_splittable(loader))) or is_split_by_hand(loader):
        return
    if not is_splittable(loader):
        raise TypeError(f"{type(loader).__name__} has started iterating; create it from swarm.split(dataset) instead")
    if is_stream(loader):
        split_stream(loader, shard, peers)
    else:
        _replace_sampler(loader, lambda sampler, unit: ShardSampler(sampler, shard, peers, seed, unit))


def cycle_loader(loader: Any, shard: int, peers: int, seed: int) -> None:
    """Gives each peer different samples without shortening an epoch. The loader must have a length."""
    _replace_sampler(loader, lambda sampler, unit: CyclingShardSampler(sampler, shard, peers, seed, unit))


def is_splittable(loader: Any) -> bool:
    """A loader that has started an iterator of its own would keep using it."""
    attributes = vars(base_of(loader)).items()
    return not any(isinstance(value, Iterator) for name, value in attributes if name not in ("_iterator", "dataset"))


def is_stream(loader: Any) -> bool:
    return isinstance(loader.dataset, IterableDataset)


def split_stream(loader: Any, shard: int, peers: int, unit: int = 1) -> StreamShare:
    """Replaces the iterable dataset of a loader with this peer's share, in runs of `unit` samples."""
    base = base_of(loader)
    share = stream_share(base.dataset, shard, peers, unit)
    vars(base).update(dataset=share, _iterator=None)
    return share


class DatasetShare(Share, Dataset[Any]):
    def _select(self, index: Any) -> Any:
        return torch.tensor(self._indices, dtype=torch.int64)[index].tolist()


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


def _replace_sampler(loader: Any, wrap: Callable[[Any, int], ShardSampler]) -> None:
    """Calls `wrap` with a loader's sampler and its unit, and installs the result."""
    # DataLoader forbids assigning to these attributes. Persistent workers would keep the old sampler.
    attributes = vars(base_of(loader))
    attributes["_iterator"] = None
    if attributes["batch_sampler"] is None:
        attributes["sampler"] = wrap(_unsplit(attributes["sampler"]), 1)
        return
    holder, key = attributes, "batch_sampler"
    while (inner_key := _wrapped_key(holder[key])) is not None:
        holder[key] = copy.copy(holder[key])
        holder, key = vars(holder[key]), inner_key
    batches = holder[key]
    if type(batches) is not BatchSampler:
        holder[key] = wrap(_unsplit(batches), 1)
        return
    inner = _unsplit(batches.sampler)
    sampler = wrap(inner, _unit_of(inner, batches.batch_size))
    sampler.indices_per_batch, sampler.drops_last = batches.batch_size, batches.drop_last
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
