"""The seam for control variates, which correct the gradients of peers whose data differs."""

import math
from collections.abc import Iterator, Sequence
from typing import Protocol

# The weight of the latest gradient in the running mean.
MEAN_RATE = 0.1
POWER_ITERATIONS = 2

Sides = tuple[int, int]


class Variates(Protocol):
    """Each trainable tensor has a rank. Factors are float32: for each outer product, its left and its right vector."""

    def factorize(self, ranks: Sequence[int]) -> bytearray:
        """Approximates the mean gradients, with zeros where none is known. From now on, it tracks those with a rank."""

    def has_factors(self) -> bool:
        """Returns whether the result of the last `factorize` has been filled in. On a GPU, that happens later."""

    def reset(self) -> None:
        """Forgets the recorded gradients."""

    def set_correction(self, ranks: Sequence[int], factors: bytearray) -> None:
        """Replaces what is added to every gradient. Zeros stay, because the loop may have masked them."""


def sides_of(shape: Sequence[int]) -> Sides:
    """Views a tensor as a matrix, whose rows are its first axis."""
    return math.prod(shape[:1]), math.prod(shape[1:])


def split_factors(factors: bytearray, ranks: Sequence[int], sides: Sequence[Sides]) -> Iterator[tuple[int, memoryview]]:
    """Yields the index and the factors of each tensor that has a rank."""
    rest = memoryview(factors)
    for index, rank in enumerate(ranks):
        if size := 4 * rank * sum(sides[index]):
            yield index, rest[:size]
            rest = rest[size:]


class BytesRegion:
    """Implements `Region`."""

    def __init__(self, content: bytearray | memoryview) -> None:
        self._content = memoryview(content)
        self.size = len(content) // 4

    def read(self, offset: int, into: memoryview) -> None:
        into[:] = self._content[4 * offset :][: len(into)]

    def write(self, offset: int, words: memoryview) -> None:
        self._content[4 * offset :][: len(words)] = words
