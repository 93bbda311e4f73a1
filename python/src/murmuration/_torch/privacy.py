"""Keeps the privacy loss that Opacus reports true in a swarm."""

import inspect
import secrets
from collections.abc import Sequence, Sized
from typing import Any

import torch
from torch.optim import Optimizer

from .._core.errors import MurmurationError
from .data.split import inner_loader
from .model import parameters_of


def is_private(optimizer: object) -> bool:
    return hasattr(optimizer, "original_optimizer") and hasattr(optimizer, "noise_multiplier")


class Privacy:
    """An accountant assumes that it sees every step on its records, and that the noise and the batches are secret."""

    def __init__(self, optimizers: Sequence[Optimizer]) -> None:
        self._optimizers: list[Any] = list(filter(is_private, optimizers))
        self._parameters = {id(parameter) for each in self._optimizers for parameter in parameters_of(each)}

    @property
    def is_active(self) -> bool:
        return bool(self._optimizers)

    def reseed(self) -> None:
        """Copies of a script share their seeds, so each peer could compute the noise and the batches of the others."""
        # In secure mode, both come from a cryptographic generator already.
        for optimizer in (each for each in self._optimizers if not getattr(each, "secure_mode", False)):
            device = parameters_of(optimizer)[0].device
            optimizer.generator = torch.Generator(device).manual_seed(secrets.randbits(64))
            # The sampler of a private loader draws from the global generator.
            torch.manual_seed(secrets.randbits(64))

    def account_for(self, earlier_steps: int) -> None:
        """Adds the steps that the model holds from before a restart, unless the script has restored its accountant."""
        for optimizer, accountant, sample_rate in self._accountants():
            for _ in range(earlier_steps - sum(steps for *_, steps in accountant.history)):
                accountant.step(noise_multiplier=optimizer.noise_multiplier, sample_rate=sample_rate)

    def covers(self, data: Any) -> bool:
        """Returns whether this is a private loader, or has the size of the data that was given to `make_private`."""
        loader = inner_loader(data)
        if loader is not None and type(loader.batch_sampler).__module__.startswith("opacus"):
            return self.is_active
        dataset = data if loader is None else loader.dataset
        return isinstance(dataset, Sized) and any(
            int(len(dataset) * sample_rate) == round(each.expected_batch_size * getattr(each, "world_size", 1))
            for each, _, sample_rate in self._accountants()
            if each.expected_batch_size is not None
        )

    def is_unknown(self, optimizer: Optimizer) -> bool:
        """Returns whether Opacus has prepared this optimizer's step, but its own optimizer was not given to `join`."""
        # Opacus keeps the sum of the clipped gradients on each parameter that it trains.
        trained = next((each for each in parameters_of(optimizer) if each.requires_grad), None)
        return getattr(trained, "summed_grad", None) is not None and id(trained) not in self._parameters

    def _accountants(self) -> list[tuple[Any, Any, float]]:
        """Returns each optimizer with its accountant and its sample rate, which only its step hook refers to."""
        found = []
        for optimizer in self._optimizers:
            hook = optimizer.step_hook
            variables = inspect.getclosurevars(hook).nonlocals if inspect.isfunction(hook) else {}
            if hasattr(variables.get("self"), "history") and "sample_rate" in variables:
                found.append((optimizer, variables["self"], variables["sample_rate"]))
        return found


def shared_noise_error() -> MurmurationError:
    return MurmurationError(
        "CONFIG_INVALID",
        "optimizer: Opacus may add the same noise on every peer, which would protect nothing; "
        "call make_private before joining, and pass the optimizer that it returns to join",
    )


def shared_records_error(argument: str, fix: str) -> MurmurationError:
    return MurmurationError(
        "CONFIG_INVALID",
        f"{argument}: Opacus counts only this peer's steps, so its epsilon would be too low for records that all peers "
        f"train on; give each peer its own records before make_private, and {fix}",
    )
