"""Deals a dataset to the peers, in the same way whatever their frameworks."""

from __future__ import annotations

import functools
import numbers
import weakref
from collections.abc import Callable, Iterator, Sequence, Sized
from typing import Any

from .arguments import checked
from .permutation import permutation
from .split_data import SplitData


class _Order:
    """The indices of one peer in the current epoch. Paired shares have one order in common."""

    def __init__(self, length: int, shard: int, peers: int, seed: int) -> None:
        self._shard, self._peers, self._seed = shard, peers, seed
        self.shares: weakref.WeakSet[Share] = weakref.WeakSet()
        self.is_together = False
        """Whether all of those shares have begun the latest iteration."""
        self.set_epoch(0, length)

    def set_epoch(self, epoch: int, length: int) -> None:
        self.epoch, self.is_iterated = epoch, False
        self.positions = range(self._shard, length, self._peers)
        self.at = permutation(length, self._seed, epoch)
        vars(self).pop("indices", None)

    @functools.cached_property
    def indices(self) -> list[int]:
        return list(map(self.at, self.positions))

    def open(self, share: int, shares: int, epoch: int, first: int) -> Iterator[int]:
        length = self.positions.stop
        return map(permutation(length, self._seed, epoch), range(first * shares + share, length, shares))


# The iterators that have not yielded anything yet, by the identity of their share.
_unstarted: weakref.WeakValueDictionary[int, Iterator[Any]] = weakref.WeakValueDictionary()


class Share:
    """One peer's random share of a map-style dataset. Each iteration over it, or `set_epoch`, draws a new one.

    Paired shares draw a new one only if all begin an iteration together, as in `zip`.
    """

    def __init__(self, dataset: Any, shard: int, peers: int, seed: int, data: SplitData | None = None) -> None:
        self.dataset = dataset
        self._passes = None if data is None else data.add(len(dataset))
        self._key = len(dataset), seed
        if data is not None:
            data.fixed_shares.add(self._key)
        self._follow(_Order(len(dataset), shard, peers, seed))

    @property
    def shape(self) -> tuple[int, ...]:
        return (len(self), *self.dataset.shape[1:])

    def __len__(self) -> int:
        return len(self._order.positions)

    def __getitem__(self, index: Any) -> Any:
        # pandas would look up labels or columns.
        rows = getattr(self.dataset, "iloc", self.dataset)
        if isinstance(index, numbers.Integral):
            return rows[self._order.at(self._order.positions[int(index)])]
        indices = self._indices[index] if isinstance(index, slice) else self._select(index)
        if isinstance(indices, int) or rows is not self.dataset:
            return rows[indices]
        if isinstance(self.dataset, (list, tuple, range)):
            return [self.dataset[each] for each in indices]
        return self._gather(indices)

    def __iter__(self) -> Iterator[Any]:
        order, samples = self._order, self._samples()
        _unstarted[id(self)] = samples
        order.is_together = all(id(each) in _unstarted for each in order.shares)
        if order.is_together:
            if order.is_iterated:
                self.set_epoch(order.epoch + 1)
            order.is_iterated = True
        return samples

    def set_epoch(self, epoch: int) -> None:
        self._order.set_epoch(epoch, len(self.dataset))
        if self._passes is not None and epoch > 0:
            self._passes.data.fixed_shares.discard(self._key)

    @property
    def _indices(self) -> list[int]:
        return self._order.indices

    def _follow(self, order: _Order) -> None:
        self._order = order
        order.shares.add(self)

    def _samples(self) -> Iterator[Any]:
        order, passes, iterator = self._order, self._passes, _unstarted.pop(id(self), None)
        if passes is None or not order.is_together:
            indices = iter(self._indices)
        else:
            passes.check_consumer(iterator)
            shares = passes.data.shares
            indices = passes.run(
                order.epoch, lambda share, *position: order.open(share, shares, *position), lambda: iter(self._indices)
            )
        # The generator must not hold itself, or a loop that breaks would not end its pass.
        del iterator
        yield from map(getattr(self.dataset, "iloc", self.dataset).__getitem__, indices)

    def _select(self, index: Any) -> Any:
        """Indexes the indices of this share with an array, as the framework would."""
        raise NotImplementedError

    def _gather(self, indices: list[int]) -> Any:
        return self.dataset[indices]


class Splitter:
    """Implements `Swarm.split`. It pairs the shares of data of one length, which may be inputs and their labels."""

    def __init__(self, split_one: Callable[..., Any], shard: int, peers: int, account: SplitData | None = None) -> None:
        self._split_one: Callable[[Any, int], Any] = lambda data, seed: split_one(data, shard, peers, seed, account)
        self._orders: weakref.WeakValueDictionary[tuple[int, int], _Order] = weakref.WeakValueDictionary()

    def split(self, data: Any, more: Sequence[Any], seed: int) -> Any:
        if len(more) == 1 and isinstance(more[0], numbers.Number):
            return self.split(data, (), checked("seed", more[0]))
        seed = checked("seed", seed)
        if more:
            return self._split_arrays([data, *more], seed)
        if _holds_inputs_and_labels(data):
            raise TypeError("data is a tuple of whole arrays, not of samples; write x, y = swarm.split(x, y)")
        share = self._split_one(data, seed)
        if isinstance(share, Share):
            share._follow(self._orders.setdefault((len(data), seed), share._order))
        return share

    def _split_arrays(self, arrays: Sequence[Any], seed: int) -> tuple[Any, ...]:
        for each in arrays:
            if not (hasattr(each, "shape") or isinstance(each, (list, tuple))):
                raise TypeError(f"only arrays and lists can be split together, but got {type(each).__name__}")
        if len({len(each) for each in arrays}) > 1:
            raise ValueError(f"the arrays must have one length, but have {[len(each) for each in arrays]}")
        shares = (self._split_one(each, seed)[:] for each in arrays)
        return tuple(tuple(share) if isinstance(each, tuple) else share for each, share in zip(arrays, shares))


def sample_count(data: Any) -> int:
    """Returns 0 for a stream, and for a plain sequence, which a loop may build anew from its step or of its batches."""
    if isinstance(data, (list, tuple, range)) or not (isinstance(data, Sized) and hasattr(data, "__getitem__")):
        return 0
    return length_of(data)


def length_of(data: Any) -> int:
    """Returns 0 for a sampler or a loader without a length."""
    try:
        return len(data)
    except (TypeError, NotImplementedError):
        return 0


def _holds_inputs_and_labels(data: Any) -> bool:
    """Batches, as from `Tensor.split`, have one type and one number of axes instead."""
    if not isinstance(data, tuple) or not all(getattr(each, "ndim", 0) > 0 for each in data):
        return False
    kinds = {(each.ndim, str(getattr(each, "dtype", None))) for each in data}
    is_pair = len(data) == 2 and data[0].shape != data[1].shape
    return len({len(each) for each in data}) == 1 and (len(kinds) > 1 or is_pair)
