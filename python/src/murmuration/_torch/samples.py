"""Cheap summaries of tensors, which need no copy of them."""

import functools
from collections.abc import Sequence

import torch
from torch import Tensor

from .._core.samples import SAMPLED_VALUES, measured_positions, sample_positions
from .views import views

# A chunk is widened to 64 bits, which takes 2 MiB.
CHECKSUM_CHUNK = 2**18
_INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}


def sample(tensors: Sequence[Tensor]) -> Tensor:
    """Returns some values of each tensor, on the device of the first. Tensors of one shape give the same positions."""
    vectors = [each.detach().reshape(-1) for each in tensors]
    parts = [vector.index_select(0, _distinct_positions(len(vector), vector.device)) for vector in vectors]
    return torch.cat([part.to(parts[0].device) for part in parts]).float()


@functools.lru_cache(maxsize=256)
def _distinct_positions(length: int, device: torch.device) -> Tensor:
    if length <= SAMPLED_VALUES:
        return torch.arange(length, device=device)
    return torch.tensor(sample_positions(length), device=device)


@functools.lru_cache(maxsize=256)
def positions(length: int, device: torch.device) -> Tensor:
    return torch.tensor(measured_positions(length), device=device)


def checksum(tensor: Tensor) -> int:
    """Returns 32 bits that depend on the value and position of every element. It is computed on the tensor's device."""
    bits = tensor.view(_INTEGERS[tensor.element_size()])
    total = torch.zeros((), dtype=torch.int64, device=bits.device)
    for start in range(0, bits.numel(), CHECKSUM_CHUNK):
        parts = [view.reshape(-1) for view in views(bits, start, min(bits.numel(), start + CHECKSUM_CHUNK))]
        chunk = parts[0] if len(parts) == 1 else torch.cat(parts)
        total = 1_000_003 * total + (chunk * _coefficients(bits.device)[: len(chunk)]).sum()
    value = int(total)
    return (value ^ value >> 32) & 0xFFFFFFFF


@functools.cache
def _coefficients(device: torch.device) -> Tensor:
    generator = torch.Generator().manual_seed(0)
    return (2 * torch.randint(2**30, (CHECKSUM_CHUNK,), generator=generator, device="cpu") + 1).to(device)
