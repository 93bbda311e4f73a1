"""Deals the indices of a sampler that is the same on all peers to those peers."""

import contextlib
import itertools
import random
import sys
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils.data import Sampler

from ..._core.seeds import seed_python
from ..._core.share import length_of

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
        self._unit = unit
        self._epoch = 0
        self._inner_epoch = 0
        self._is_epoch_set = False
        self.first_indices: list[Any] | None = None
        """The beginning of the order that all peers must draw in their first epoch, once this peer has drawn it."""

    def __len__(self) -> int:
        units, rest = divmod(len(self.sampler), self._unit)
        own_units = len(range(self._shard, units, self._peers))
        return own_units * self._unit + (rest if units % self._peers == self._shard else 0)

    def __iter__(self) -> Iterator[Any]:
        # The loop may still call `set_epoch` on the sampler that it created.
        inner_epoch = getattr(self.sampler, "epoch", None)
        if isinstance(inner_epoch, int) and inner_epoch != self._inner_epoch and not self._is_epoch_set:
            self._epoch = inner_epoch
        self._inner_epoch, self._is_epoch_set = self._epoch, False
        self._epoch += 1
        yield from self._share(self._epoch - 1)

    def set_epoch(self, epoch: int) -> None:
        self._epoch = epoch
        self._is_epoch_set = True

    def _share(self, epoch: int) -> Iterator[Any]:
        units = length_of(self.sampler) // self._unit
        for position, index in enumerate(self._order(epoch)):
            unit = position // self._unit
            # Rotating the complete units among themselves keeps the length of each share.
            if ((unit - epoch) % units if unit < units else unit) % self._peers == self._shard:
                yield index

    def _order(self, epoch: int) -> Iterator[Any]:
        order = _shared_order(self.sampler, self._seed, epoch)
        first = list(itertools.islice(order, COMPARED_INDICES))
        if epoch == 0 and self.first_indices is None:
            self.first_indices = first
        return itertools.chain(first, order)


class CyclingShardSampler(ShardSampler):
    """A `ShardSampler` that keeps the length of the sampler, less its first `skip` indices.

    A trainer plans its steps before the number of peers is known. An epoch therefore makes `peers` passes over the
    sampler, and takes a different share of each.
    """

    def __init__(self, sampler: Any, shard: int, peers: int, seed: int = 0, unit: int = 1, skip: int = 0) -> None:
        super().__init__(sampler, shard, peers, seed, unit if len(sampler) >= unit else 1)
        self._skip = skip

    def __len__(self) -> int:
        return len(self.sampler)

    def __iter__(self) -> Iterator[Any]:
        self._epoch += 1
        epochs, start = divmod(self._skip, max(1, len(self)))
        start -= start % self._unit
        passes = itertools.count((self._epoch - 1 + epochs) * self._peers)
        yield from itertools.islice(itertools.chain.from_iterable(map(self._share, passes)), start, start + len(self))

    def _share(self, epoch: int) -> Iterator[Any]:
        # An incomplete unit would shift all that follow it.
        order = itertools.islice(self._order(epoch), len(self) - len(self) % self._unit)
        own = (self._shard + epoch) % self._peers
        return (index for position, index in enumerate(order) if position // self._unit % self._peers == own)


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
