"""The geometry of shards: which part of a row-major range of a tensor a rank holds."""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import torch
from torch import Tensor


class Box(NamedTuple):
    """A rectangular part of a tensor."""

    offsets: tuple[int, ...]
    sizes: tuple[int, ...]

    @property
    def size(self) -> int:
        return math.prod(self.sizes)


class Overlap(NamedTuple):
    """The part that a shard and a block have in common. A block is a box that is contiguous in the whole tensor."""

    in_shard: tuple[slice, ...]
    in_block: tuple[slice, ...]
    block: Box
    at: int
    """The position of the block in the range."""
    size: int

    def of_vector(self, vector: Tensor) -> Tensor:
        """Returns its view in a vector that holds the range."""
        return vector[self.at : self.at + self.block.size].view(self.block.sizes)[self.in_block]


def overlaps(shape: Sequence[int], low: int, high: int, shard: Box, first: int = 0) -> Iterator[Overlap]:
    """Yields what a shard holds of the elements `low` to `high`, which begin at position `first` of a vector."""
    at = first
    for block in _blocks(tuple(shape), low, high):
        starts = [max(ours, theirs) for ours, theirs in zip(block.offsets, shard.offsets)]
        ends = [min(a + m, b + n) for a, m, b, n in zip(*block, *shard)]
        size = math.prod(max(0, end - start) for start, end in zip(starts, ends))
        if size > 0:
            in_shard, in_block = (
                tuple(slice(start - offset, end - offset) for start, end, offset in zip(starts, ends, box.offsets))
                for box in (shard, block)
            )
            yield Overlap(in_shard, in_block, block, at, size)
        at += block.size


def local_entries(shape: Sequence[int], shard: Box, data: Tensor, indices: Tensor) -> tuple[Tensor, Tensor]:
    """Returns where row-major indices of the whole tensor are in the memory of a shard, and which of them it holds."""
    result, is_held, rest = torch.zeros_like(indices), torch.ones_like(indices, dtype=torch.bool), indices
    for side, offset, size, stride in reversed(list(zip(shape, *shard, data.stride(), strict=True))):
        coordinate = rest % side - offset
        if size < side:
            is_held &= (coordinate >= 0) & (coordinate < size)
        result.add_(coordinate, alpha=stride)
        rest = rest.div(side, rounding_mode="floor")
    return result * is_held, is_held


def _blocks(shape: tuple[int, ...], low: int, high: int) -> Iterator[Box]:
    if not shape:
        yield Box((), ())
        return
    row = math.prod(shape[1:])
    while low < high:
        index, inside = divmod(low, row)
        rows = (high - low) // row if inside == 0 else 0
        if rows > 0:
            yield Box((index, *[0] * len(shape[1:])), (rows, *shape[1:]))
            low += rows * row
        else:
            count = min(row - inside, high - low)
            for inner in _blocks(shape[1:], inside, inside + count):
                yield Box((index, *inner.offsets), (1, *inner.sizes))
            low += count
