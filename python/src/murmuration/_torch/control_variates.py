"""The arithmetic of control variates. The peer decides when they are used, with what rank, and how strongly."""

import functools
from collections.abc import Iterable, Sequence

import torch
from torch import Tensor

from .._core.control_variates import MEAN_RATE, sides_of, split_factors
from .device import CPU, Download, to_device
from .low_rank import approximate


class ControlVariates:
    """Implements `Variates`, which documents the methods."""

    def __init__(self, parameters: Sequence[Tensor]) -> None:
        self._parameters = parameters
        self._sides = [sides_of(each.shape) for each in parameters]
        self._tracked: set[Tensor] = set()
        # Each mean comes with the weight that the next gradient gets in it.
        self._means: dict[Tensor, tuple[Tensor, float | Tensor]] = {}
        self._downloads: list[tuple[Download, list[Tensor]]] = []
        self._corrections: dict[Tensor, tuple[Tensor, Tensor]] = {}
        self._generator = torch.Generator().manual_seed(0)

    @property
    def is_active(self) -> bool:
        return bool(self._tracked or self._corrections)

    @torch.no_grad()
    def correct(
        self, parameters: Iterable[Tensor], loss_scale: Tensor | None = None, found_inf: Tensor | None = None
    ) -> None:
        """Records the gradients and corrects them in place. With a `loss_scale`, they have not been unscaled yet."""

        # Tensors with one history share their rates, which stay on the device because `found_inf` does.
        @functools.cache
        def rates_after(rate: float | Tensor, device: torch.device) -> tuple[float | Tensor, float | Tensor]:
            counts = 1.0 if found_inf is None else (found_inf.to(device).view(()) == 0).float()
            return counts * rate, rate + counts * (MEAN_RATE - rate)

        for parameter in parameters:
            if (gradient := parameter.grad) is None or gradient.is_sparse:
                continue
            scale = None if loss_scale is None else loss_scale.to(gradient.device)
            if parameter in self._tracked:
                mean, rate = self._means.get(parameter) or (torch.zeros_like(gradient), 1.0)
                rate, next_rate = rates_after(rate, gradient.device)
                step = ((gradient if scale is None else gradient / scale) - mean).nan_to_num_(0, 0, 0)
                self._means[parameter] = mean.add_(step.mul_(rate)), next_rate
            if parameter in self._corrections:
                left, right = self._corrections[parameter]
                correction = left @ (right if scale is None else scale * right)
                gradient.add_(correction.view(gradient.shape).mul_(gradient != 0))

    def factorize(self, ranks: Sequence[int]) -> bytearray:
        self._tracked = {each for each, rank in zip(self._parameters, ranks) if rank > 0}
        self._means = {each: mean for each, mean in self._means.items() if each in self._tracked}
        factors = bytearray(4 * sum(rank * sum(sides) for rank, sides in zip(ranks, self._sides)))
        self._downloads = []
        for device, parts in self._by_device(factors, ranks).items():
            if not (parts := {index: part for index, part in parts.items() if self._parameters[index] in self._means}):
                continue
            matrices = [self._means[self._parameters[index]][0].reshape(self._sides[index]) for index in parts]
            shape = max(ranks), max(each.shape[1] for each in matrices)
            noise = torch.randn(shape, generator=self._generator, dtype=torch.float32, device=CPU)
            values = approximate(matrices, [ranks[index] for index in parts], to_device(noise, device))
            self._downloads.append((Download(values), list(parts.values())))
        self.has_factors()
        return factors

    def has_factors(self) -> bool:
        while self._downloads and self._downloads[-1][0].has_arrived:
            download, parts = self._downloads.pop()
            for part, values in zip(parts, torch.split(download.host, [len(each) for each in parts])):
                part.copy_(values)
        return not self._downloads

    def reset(self) -> None:
        self._means = {}

    def set_correction(self, ranks: Sequence[int], factors: bytearray) -> None:
        self._corrections = {}
        for device, parts in self._by_device(factors, ranks).items():
            values = to_device(torch.cat(list(parts.values())), device)
            for index, part in zip(parts, torch.split(values, [len(each) for each in parts.values()])):
                vectors, (rows, _) = part.view(ranks[index], -1), self._sides[index]
                self._corrections[self._parameters[index]] = vectors[:, :rows].T, vectors[:, rows:]

    def _by_device(self, factors: bytearray, ranks: Sequence[int]) -> dict[torch.device, dict[int, Tensor]]:
        """Returns views of the factors by the index of their tensor."""
        groups: dict[torch.device, dict[int, Tensor]] = {}
        for index, part in split_factors(factors, ranks, self._sides):
            groups.setdefault(self._parameters[index].device, {})[index] = torch.frombuffer(part, dtype=torch.float32)
        return groups
