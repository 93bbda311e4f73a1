"""Locates a range of concatenated tensors."""

import bisect
import itertools
from collections.abc import Iterator, Mapping
from typing import NamedTuple


class Slice(NamedTuple):
    """The elements `low` to `high` of a whole tensor, in row-major order."""

    name: str
    low: int
    high: int


class Concatenation:
    """Finds the slices of tensors that make up a range of their words."""

    def __init__(self, sizes: Mapping[str, int]) -> None:
        self.names = list(sizes)
        self._starts = [0, *itertools.accumulate(sizes.values())]
        self.size = self._starts[-1]

    def slices(self, low: int, high: int) -> Iterator[Slice]:
        for index in range(bisect.bisect_right(self._starts, low) - 1, bisect.bisect_left(self._starts, high)):
            start, end = self._starts[index : index + 2]
            if start < end:
                yield Slice(self.names[index], max(low, start) - start, min(high, end) - start)
