"""Gives the optimizers of Opacus noise that no other peer has."""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from typing import Any

import torch
from torch.optim import Optimizer

from .._core.errors import MurmurationError
from .model import parameters_of


class PrivateNoise:
    """Copies of a script share their seeds. Equal noise would cancel in the difference of two peers' updates."""

    def __init__(self, optimizers: Sequence[Optimizer]) -> None:
        private: list[Any] = [each for each in optimizers if hasattr(each, "original_optimizer")]
        self._parameters = {id(parameter) for each in private for parameter in parameters_of(each)}
        for optimizer in private:
            # In secure mode, the noise comes from a cryptographic generator already.
            if hasattr(optimizer, "noise_multiplier") and not getattr(optimizer, "secure_mode", False):
                device = parameters_of(optimizer)[0].device
                optimizer.generator = torch.Generator(device).manual_seed(secrets.randbits(64))

    def is_shared(self, optimizer: Optimizer) -> bool:
        """Returns whether Opacus has prepared this optimizer's step, but its own optimizer was not given to `join`."""
        # Opacus keeps the sum of the clipped gradients on each parameter that it trains.
        trained = next((each for each in parameters_of(optimizer) if each.requires_grad), None)
        return getattr(trained, "summed_grad", None) is not None and id(trained) not in self._parameters


def shared_noise_error() -> MurmurationError:
    return MurmurationError(
        "CONFIG_INVALID",
        "optimizer: Opacus may add the same noise on every peer, which would protect nothing; "
        "call make_private before joining, and pass the optimizer that it returns to join",
    )
