"""Makes a split loader draw from the lanes that the sidecar deals."""

import copy
import itertools
import math
from collections.abc import Callable, Iterator
from typing import Any

from torch.utils.data import DataLoader

from ..._core.share import length_of
from ..._core.split_data import Passes, SplitData
from .sampler import shard_sampler_in
from .split import base_of
from .stream_share import StreamShare

Iterate = Callable[[DataLoader[Any]], Iterator[Any]]


class DealtLoader:
    """The items of the account are the units of a sampler, or the batches of a stream."""

    def __init__(self, passes: Passes, items_per_batch: float) -> None:
        self.passes = passes
        self.items_per_batch = items_per_batch

    def iterate(self, loader: DataLoader[Any], iterate: Iterate) -> Iterator[Any]:
        """Begins a pass. `iterate` is the loader's original `__iter__`."""
        own = loader.dataset
        if not isinstance(own, StreamShare):
            return iterate(loader)
        data, epoch = self.passes.data, own.next_pass()

        def open_share(share: int, epoch: int, first: int) -> Iterator[Any]:
            if own.place == (share, data.shares):
                return itertools.islice(whole(epoch), first, None)
            other = copy.copy(loader)
            vars(other).update(dataset=own.other(share, data.shares, epoch), _iterator=None, persistent_workers=False)
            return itertools.islice(iterate(other), first, None)

        def whole(first_epoch: int = epoch) -> Iterator[Any]:
            # Only the loader itself keeps persistent workers. They read the epoch when they begin.
            own.read_epoch(first_epoch)
            return iterate(loader)

        return self.passes.run(epoch, open_share, whole)


def deal_loader(loader: DataLoader[Any], data: SplitData, takes_stream: bool) -> DealtLoader | None:
    """Returns None for a loader that is not split, or whose pass cannot change its length."""
    base = base_of(loader)
    if isinstance(base.dataset, StreamShare):
        if not takes_stream:
            return None
        dealt = DealtLoader(data.add(0), 1)
        dealt.passes.cursor.scale = base.batch_size or 1
        base.dataset.passes = None
    elif (sampler := shard_sampler_in(base)) is not None and _has_plain_passes(base):
        size = math.ceil(length_of(sampler.sampler) / sampler.unit)
        dealt = DealtLoader(data.add(size), sampler.indices_per_batch / sampler.unit)
        dealt.passes.min_items = math.ceil(dealt.items_per_batch) if sampler.drops_last else 1
        sampler.passes = dealt.passes
    else:
        return None
    return dealt


def _has_plain_passes(loader: DataLoader[Any]) -> bool:
    """A loader that keeps one iterator for all epochs cuts it into passes of its own length."""
    batches = loader.batch_sampler
    return batches is None or hasattr(batches, "__len__") or shard_sampler_in(getattr(batches, "sampler", None)) is None
