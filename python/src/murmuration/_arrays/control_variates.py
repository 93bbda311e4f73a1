"""The arithmetic of control variates for JAX, MLX and Keras. It runs on the host, so that it suits any sharding."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from .._core.control_variates import MEAN_RATE, POWER_ITERATIONS, sides_of, split_factors
from .backend import Floats
from .tensor import SharedTensor


class ControlVariates:
    """Implements `Variates`, which documents the methods."""

    def __init__(self, tensors: Sequence[SharedTensor]) -> None:
        self._tensors = tensors
        self._sides = [sides_of(each.shape) for each in tensors]
        self._tracked: set[int] = set()
        self._means: dict[int, Floats] = {}
        self._corrections: dict[int, Floats] = {}
        self._random = np.random.default_rng(0)

    @property
    def is_active(self) -> bool:
        return bool(self._tracked)

    def correct(self, gradients: Mapping[str, Any]) -> dict[str, Any]:
        """Records the gradients, which have the keys of their arrays, and returns those that it has corrected."""
        corrected = {}
        for index in (each for each in self._tracked if self._tensors[each].key in gradients):
            gradient = self._tensors[index].with_array(gradients[self._tensors[index].key])
            matrix = gradient.to_host().reshape(self._sides[index])
            if np.isfinite(matrix).all():
                self._means[index] = (1 - MEAN_RATE) * self._means.get(index, matrix) + MEAN_RATE * matrix
            if (vectors := self._corrections.get(index)) is not None:
                gradient.from_host(matrix + (matrix != 0) * (vectors[:, : len(matrix)].T @ vectors[:, len(matrix) :]))
                corrected[gradient.key] = gradient.array
        return corrected

    def factorize(self, ranks: Sequence[int]) -> bytearray:
        self._tracked = {index for index, rank in enumerate(ranks) if rank > 0}
        self._means = {index: mean for index, mean in self._means.items() if index in self._tracked}
        factors = bytearray(4 * sum(rank * sum(sides) for rank, sides in zip(ranks, self._sides)))
        for index, part in split_factors(factors, ranks, self._sides):
            if index in self._means:
                np.frombuffer(part, np.float32)[:] = self._approximate(self._means[index], ranks[index]).reshape(-1)
        return factors

    def has_factors(self) -> bool:
        return True

    def reset(self) -> None:
        self._means = {}

    def set_correction(self, ranks: Sequence[int], factors: bytearray) -> None:
        parts = split_factors(factors, ranks, self._sides)
        self._corrections = {index: np.frombuffer(part, np.float32).reshape(ranks[index], -1) for index, part in parts}

    def _approximate(self, matrix: Floats, rank: int) -> Floats:
        right = self._random.standard_normal((rank, matrix.shape[1]), np.float32)
        for _ in range(POWER_ITERATIONS):
            left = np.linalg.qr(matrix @ right.T)[0].T.astype(np.float32)
            right = left @ matrix
        return np.concatenate([left, right], 1)
