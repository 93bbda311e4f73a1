"""The arithmetic of control variates. The peer decides when they are used, with what rank, and how strongly."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import torch
from torch import Tensor

from .._core.control_variates import MEAN_RATE, POWER_ITERATIONS, sides_of, split_factors
from .device import CPU


class ControlVariates:
    """Implements `Variates`, which documents the methods."""

    def __init__(self, parameters: Sequence[Tensor]) -> None:
        self._parameters = parameters
        self._sides = [sides_of(each.shape) for each in parameters]
        self._tracked: set[Tensor] = set()
        self._means: dict[Tensor, Tensor] = {}
        self._corrections: dict[Tensor, tuple[Tensor, Tensor]] = {}
        self._generator = torch.Generator().manual_seed(0)

    @property
    def is_active(self) -> bool:
        return bool(self._tracked or self._corrections)

    @torch.no_grad()
    def correct(self, parameters: Iterable[Tensor], loss_scale: Tensor | None = None) -> None:
        """Records the gradients and corrects them in place. With a `loss_scale`, they have not been unscaled yet."""
        for parameter in parameters:
            if (gradient := parameter.grad) is None or gradient.is_sparse:
                continue
            scale = None if loss_scale is None else loss_scale.to(gradient.device)
            if parameter in self._tracked:
                unscaled = gradient if scale is None else gradient / scale
                if parameter not in self._means:
                    self._means[parameter] = unscaled.clone()
                self._means[parameter].lerp_(unscaled, MEAN_RATE)
            if parameter in self._corrections:
                left, right = self._corrections[parameter]
                gradient.add_((left @ (right if scale is None else scale * right)).view(gradient.shape))

    def factorize(self, ranks: Sequence[int]) -> bytearray:
        self._tracked = {each for each, rank in zip(self._parameters, ranks) if rank > 0}
        self._means = {each: mean for each, mean in self._means.items() if each in self._tracked}
        factors = bytearray(4 * sum(rank * sum(sides) for rank, sides in zip(ranks, self._sides)))
        for index, part in split_factors(factors, ranks, self._sides):
            if (mean := self._means.get(self._parameters[index])) is not None:
                matrix = mean.nan_to_num_(0, 0, 0).reshape(self._sides[index]).float()
                torch.frombuffer(part, dtype=torch.float32).copy_(self._approximate(matrix, ranks[index]).view(-1))
        return factors

    def set_correction(self, ranks: Sequence[int], factors: bytearray) -> None:
        self._corrections = {}
        for index, part in split_factors(factors, ranks, self._sides):
            parameter, (rows, _) = self._parameters[index], self._sides[index]
            vectors = torch.frombuffer(part, dtype=torch.float32).view(ranks[index], -1).to(parameter.device)
            self._corrections[parameter] = vectors[:, :rows].T, vectors[:, rows:]

    def _approximate(self, matrix: Tensor, rank: int) -> Tensor:
        right = torch.randn(rank, matrix.shape[1], generator=self._generator, device=CPU).to(matrix)
        for _ in range(POWER_ITERATIONS):
            # Not every device has a QR decomposition.
            left = torch.linalg.qr((matrix @ right.T).to(CPU, torch.float32)).Q.T.to(matrix)
            right = left @ matrix
        return torch.cat([left, right], 1)
