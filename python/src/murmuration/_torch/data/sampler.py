"""Deals the indices of a sampler that is the same on all peers to those peers."""

import contextlib
import itertools
import random
import sys
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils.data import Sampler

from ..._core.cursor import Cursor
from ..._core.seeds import seed_python
from ..._core.share import length_of
from ..._core.split_data import Passes

# A custom sampler runs this far ahead, so that switching the random state costs little.
BLOCK_INDICES = 1024
COMPARED_INDICES = 32


class ShardSampler(Sampler[Any]):
    """Yields one peer's share of another sampler, as `DistributedSampler` does for a rank, but without padding.

    Each iteration is a new epoch. A random sampler is seeded alike on all peers, whatever their own seeds are. The
    shares of any other rotate.

    Args:
        unit: The number of consecutive indices that belong together, such as a batch that the sampler has composed.
    """

    def __init__(self, sampler: Any, shard: int, peers: int, seed: int = 0, unit: int = 1) -> None:
        self.sampler = sampler
        self._shard = shard
        self._peers = peers
        self._seed = seed
        self.unit = unit
        self.indices_per_batch, self.drops_last = 1, False
        self._epoch = 0
        self._inner_epoch = 0
        self._is_epoch_set = False
        self.passes: Passes | None = None
        """Once set, an epoch has the units that the sidecar deals, instead of the whole share."""
        self.first_indices: list[Any] | None = None
        """The beginning of the order that all peers must draw in their first epoch, once this peer has drawn it."""

    def __len__(self) -> int:
        units, rest = divmod(len(self.sampler), self.unit)
        own_units = len(range(self._shard, units, self._peers))
        return own_units * self.unit + (rest if units % self._peers == self._shard else 0)

    def __iter__(self) -> Iterator[Any]:
        # The loop may still call `set_epoch` on the sampler that it created.
        inner_epoch = getattr(self.sampler, "epoch", None)
        if isinstance(inner_epoch, int) and inner_epoch != self._inner_epoch and not self._is_epoch_set:
            self._epoch = inner_epoch
        self._inner_epoch, self._is_epoch_set = self._epoch, False
        self._epoch += 1
        epoch = self._epoch - 1
        if self.passes is None:
            yield from self._share(self._shard, self._peers, epoch)
            return
        units = self.passes.run(epoch, self._open, lambda: self._units(self._shard, self._peers, epoch))
        yield from itertools.chain.from_iterable(units)

    def set_epoch(self, epoch: int) -> None:
        self._epoch = epoch
        self._is_epoch_set = True

    def _open(self, share: int, epoch: int, first: int) -> Iterator[tuple[Any, ...]]:
        assert self.passes is not None
        return itertools.islice(self._units(share, self.passes.data.shares, epoch), first, None)

    def _units(self, share: int, shares: int, epoch: int) -> Iterator[tuple[Any, ...]]:
        return itertools.batched(self._share(share, shares, epoch), self.unit)

    def _share(self, share: int, shares: int, epoch: int) -> Iterator[Any]:
        size = self.unit
        units = length_of(self.sampler) // size
        for position, index in enumerate(self._order(epoch)):
            unit = position // size
            # Rotating the complete units among themselves keeps the length of each share.
            if ((unit - epoch) % units if unit < units else unit) % shares == share:
                yield index

    def _order(self, epoch: int) -> Iterator[Any]:
        order = _shared_order(self.sampler, self._seed, epoch)
        first = list(itertools.islice(order, COMPARED_INDICES))
        if epoch == 0 and self.first_indices is None:
            self.first_indices = first
        return itertools.chain(first, order)


class CyclingShardSampler(ShardSampler):
    """A `ShardSampler` that keeps the length of the sampler.

    A trainer plans its steps before the number of peers is known. An epoch therefore makes `peers` passes over the
    sampler, and takes a different share of each.
    """

    def __init__(self, sampler: Any, shard: int, peers: int, seed: int = 0, unit: int = 1) -> None:
        super().__init__(sampler, shard, peers, seed, unit if len(sampler) >= unit else 1)
        self.discarded = 0
        """With `passes`, the number of indices that the trainer itself skips at the start of the next epoch."""
        self._dealt: Iterator[Any] | None = None

    def __len__(self) -> int:
        return len(self.sampler)

    def __iter__(self) -> Iterator[Any]:
        self._epoch += 1
        if self.passes is not None:
            yield from self._deal(self.passes.cursor)
            return
        units = self._cycle(self._shard, self._peers, (self._epoch - 1) * (len(self) // self.unit))
        yield from itertools.islice(itertools.chain.from_iterable(units), len(self))

    def _deal(self, cursor: Cursor) -> Iterator[Any]:
        """The account has one endless epoch."""
        discarded, self.discarded = self.discarded, 0
        yield from itertools.islice(self._order(0), discarded)
        if self._dealt is None or cursor.steps == 0:
            self._dealt = None
            cursor.end_pass(None)
            units = cursor.draw(0, lambda share, _, first: self._cycle(share, cursor.shares, first))
            self._dealt = itertools.chain.from_iterable(units)
        cursor.use_drawn()
        yield from itertools.islice(self._dealt, max(0, len(self) - discarded))

    def _cycle(self, share: int, shares: int, first: int) -> Iterator[tuple[Any, ...]]:
        """Yields the units of a share from the `first` on. Every `shares` passes have as many as the sampler."""
        epoch, start = divmod(first, len(self) // self.unit)
        passes = (self._units(share, shares, each) for each in itertools.count(epoch * shares))
        return itertools.islice(itertools.chain.from_iterable(passes), start, None)

    def _share(self, share: int, shares: int, epoch: int) -> Iterator[Any]:
        # An incomplete unit would shift all that follow it.
        size = self.unit
        order = itertools.islice(self._order(epoch), len(self) - len(self) % size)
        own = (share + epoch) % shares
        return (index for position, index in enumerate(order) if position // size % shares == own)


def _shared_order(sampler: Any, seed: int, epoch: int) -> Iterator[Any]:
    """Iterates over a sampler in an order that depends only on the seed and the epoch."""
    number = random.Random(f"{seed}/{epoch}").getrandbits(32)
    part = sampler
    while part is not None:
        if hasattr(part, "set_epoch"):
            part.set_epoch(epoch)
        if isinstance(generator := getattr(part, "generator", ...), (torch.Generator, type(None))):
            part.generator = torch.Generator("cpu" if generator is None else generator.device).manual_seed(number)
        part = getattr(part, "sampler", None)
    if isinstance(sampler, (list, tuple, range)) or is_builtin(sampler):
        yield from sampler
    else:
        yield from _with_global_seed(sampler, number)


def shard_sampler_in(part: Any) -> ShardSampler | None:
    """Returns the `ShardSampler` of a loader, however deeply it is wrapped."""
    while part is not None and not isinstance(part, ShardSampler):
        batches = getattr(part, "batch_sampler", None)
        part = getattr(part, "sampler", None) if batches is None else batches
    return part


def is_builtin(sampler: object) -> bool:
    """Returns whether a sampler is one of those of PyTorch or Accelerate that draw single, independent indices."""
    is_known = type(sampler).__module__.startswith(("torch.utils.data", "accelerate"))
    return is_known and not hasattr(sampler, "batch_size")


def _with_global_seed(sampler: Any, seed: int) -> Iterator[Any]:
    """Runs a sampler that may draw from the global generators on a state of its own."""
    with forked_generators():
        seed_host_generators(seed)
        iterator = iter(sampler)
        states = _generator_states()
    while True:
        with forked_generators():
            _set_generator_states(states)
            block = list(itertools.islice(iterator, BLOCK_INDICES))
            states = _generator_states()
        yield from block
        if len(block) < BLOCK_INDICES:
            return


def seed_host_generators(seed: int) -> None:
    """Seeds the global generators of Python, of PyTorch on the CPU, and of NumPy if it is in use."""
    seed_python(seed)
    torch.default_generator.manual_seed(seed)


@contextlib.contextmanager
def forked_generators() -> Iterator[None]:
    states = _generator_states()
    try:
        yield
    finally:
        _set_generator_states(states)


def _generator_states() -> tuple[Any, Any, Any]:
    numpy = sys.modules.get("numpy")
    return random.getstate(), torch.get_rng_state(), numpy and numpy.random.get_state()


def _set_generator_states(states: tuple[Any, Any, Any]) -> None:
    random.setstate(states[0])
    torch.set_rng_state(states[1])
    if states[2] is not None:
        sys.modules["numpy"].random.set_state(states[2])
