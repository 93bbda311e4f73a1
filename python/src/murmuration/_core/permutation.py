"""Shuffles alike in every client. The TypeScript client has the same in src/support/permutation.ts."""

import functools
from collections.abc import Callable

ROUNDS = 6
_WORD = 2**32 - 1


def permutation(length: int, seed: int, epoch: int) -> Callable[[int], int]:
    """Returns a random permutation of the numbers below `length` as a function, which needs no memory."""
    half = 1 << -(-max(1, length - 1).bit_length() // 2)
    key = _mixed_bits(_mixed_bits(seed & _WORD, seed >> 32), epoch)
    keys = [_mixed_bits(key, each) for each in range(ROUNDS)]
    # Each round is a function of half of the bits, so its table has about the square root of `length` entries.
    tables = [[_mixed_bits(each, right) for right in range(half)] for each in keys]
    return functools.partial(_permuted, tables, length)


def _permuted(tables: list[list[int]], length: int, position: int) -> int:
    half = len(tables[0])
    while True:
        left, right = divmod(position, half)
        for table in tables:
            left, right = right, (left + table[right]) % half
        if (position := left * half + right) < length:
            return position


def _mixed_bits(seed: int, index: int) -> int:
    bits = (seed ^ (index + 1) * 0x9E3779B1) * 0x85EBCA6B & _WORD
    bits = (bits ^ bits >> 13) * 0xC2B2AE35 & _WORD
    return bits ^ bits >> 16
