"""Samples the gradients of the matrices that Muon trains, whose orthogonalized steps have no dominant directions."""

from collections.abc import Iterable, Iterator, Mapping

import torch
from torch import Tensor
from torch.optim import Optimizer

from .._core.weights import GradientRows
from .device import host_buffer, link_to
from .model_tensor import local
from .regions import VectorRegion

MAX_ROWS = 64
# The peer accepts this many values per tensor.
MAX_VALUES = 2**18


def sample_gradients(optimizers: Iterable[Optimizer], tensors: Mapping[int, Tensor]) -> Iterator[tuple[int, Tensor]]:
    """Yields evenly spaced rows of each tensor's momentum, which unlike the gradient survives `zero_grad`."""
    for optimizer in filter(_is_muon, optimizers):
        for index, tensor in tensors.items():
            momentum = optimizer.state.get(tensor, {}).get("momentum_buffer")
            if momentum is None or momentum.dim() < 2 or local(momentum).shape[1:] != tensor.shape[1:]:
                continue
            matrix = local(momentum).flatten(1)
            if count := min(MAX_ROWS, len(matrix), MAX_VALUES // max(1, matrix.shape[1])):
                yield index, matrix[:: len(matrix) // count][:count]


def _is_muon(optimizer: Optimizer) -> bool:
    return any("muon" in each.__name__.lower() for each in type(getattr(optimizer, "optimizer", optimizer)).__mro__)


class GradientStage:
    """Brings sampled rows to the host. They arrive before any later download from their device."""

    def __init__(self, is_pinned: bool) -> None:
        self._is_pinned = is_pinned
        self._host = host_buffer(0, torch.float32, False)
        # The allocator must not reuse these while they are being copied.
        self._sources: list[tuple[int, Tensor]] = []

    def download(self, samples: Iterable[tuple[int, Tensor]]) -> GradientRows:
        self._sources = [(index, rows.to(torch.float32, copy=True).flatten()) for index, rows in samples]
        if (size := sum(len(rows) for _, rows in self._sources)) > len(self._host):
            self._host = host_buffer(size, torch.float32, self._is_pinned)
        gradients, free = [], self._host
        for index, rows in self._sources:
            part, free = free[: len(rows)], free[len(rows) :]
            link_to(rows.device).download(part, rows)
            gradients.append((index, VectorRegion(part)))
        return gradients

    def wait(self) -> None:
        for device in {rows.device for _, rows in self._sources}:
            link_to(device).synchronize()
