"""Published methods, as ordinary `torch.distributed` programs. Copy one to write your own.

murmur compare --strategies adaptive,diloco,my_method.py --target loss=2 -- python train.py
"""

from collections.abc import Iterable, Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim import Optimizer

__all__ = ["Strategy", "flatten", "overwrite", "pack", "unpack"]


class Strategy:
    """How the peers exchange what they learn. The default process group has one rank for each of them.

    A subclass takes the model, and its parameters as keyword arguments. All peers begin with the same weights.
    """

    shared: Tensor | None = None
    """The flat weights that all peers have, which `swarm.evaluate` scores. Defaults to the mean of the replicas."""

    def __init__(self, model: nn.Module) -> None:
        self.parameters = trainable(model)

    def before_backward(self, loss: Any) -> None:
        """Runs before each backward pass."""

    def before_step(self, optimizer: Optimizer) -> None:
        """Runs before the script's optimizer, which skips a parameter whose gradient is None."""

    def after_step(self, step: int) -> None:
        """Runs after the script's optimizer. The first step is 1."""

    def finish(self) -> None:
        """Runs after the last step. If the replicas still differ afterward, an all-reduce averages them."""


def trainable(model: nn.Module) -> list[nn.Parameter]:
    return [each for each in model.parameters() if each.requires_grad]


def flatten(tensors: Iterable[Tensor]) -> Tensor:
    """Returns a copy of the tensors as one vector, with at least the precision of float32."""
    vector = torch.cat([each.detach().reshape(-1) for each in tensors])
    return vector.to(torch.promote_types(vector.dtype, torch.float32))


def overwrite(tensors: Sequence[Tensor], vector: Tensor) -> None:
    """Copies a vector like that of `flatten` into the tensors."""
    for tensor, part in zip(tensors, vector.split_with_sizes([each.numel() for each in tensors]), strict=True):
        tensor.detach().copy_(part.view_as(tensor))


def pack(codes: Tensor, bits: int) -> Tensor:
    """Packs whole numbers below `2**bits` into bytes, along the last axis. A link is charged for a tensor's bytes."""
    digits = (codes.int().unsqueeze(-1) >> _range(bits, codes) & 1).flatten(-2)
    octets = torch.unflatten(nn.functional.pad(digits, (0, -digits.shape[-1] % 8)), -1, (-1, 8))
    return (octets << _range(8, codes)).sum(-1).to(torch.uint8)


def unpack(packed: Tensor, bits: int, count: int) -> Tensor:
    """Returns the first `count` numbers that `pack` has packed."""
    digits = (packed.int().unsqueeze(-1) >> _range(8, packed) & 1).flatten(-2)
    return (torch.unflatten(digits[..., : count * bits], -1, (count, bits)) << _range(bits, packed)).sum(-1)


def _range(count: int, like: Tensor) -> Tensor:
    return torch.arange(count, dtype=torch.int32, device=like.device)
