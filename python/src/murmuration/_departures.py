"""Notices a loop that trains on after its peer has left, which would otherwise look like training in the swarm."""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import dataclass

from torch import Tensor
from torch.optim import Optimizer
from torch.utils.weak import WeakIdKeyDictionary

from ._errors import MurmurationError
from ._logging import warn

WARNING_INTERVAL_SECONDS = 60

# The keys are weak, so that a model that is no longer used is freed.
_departures = WeakIdKeyDictionary()


@dataclass
class Departure:
    reason: str
    is_acknowledged: bool
    """Whether the script knows that the peer has left, because it asked for that or got an error that says so."""
    _warned_at: float | None = None

    def error(self) -> MurmurationError:
        problem = f"this peer has left the swarm because {self.reason}"
        alone = "" if self.is_acknowledged else ", or call swarm.leave() to train on alone"
        return MurmurationError("CONFIG_INVALID", f"swarm: {problem}; join again to continue{alone}")

    def before_step(self) -> None:
        if not self.is_acknowledged:
            raise self.error()
        if self._warned_at is None or time.monotonic() - self._warned_at >= WARNING_INTERVAL_SECONDS:
            self._warned_at = time.monotonic()
            warn(f"the model is training alone, since its peer has left because {self.reason}; join again to share it")


def watch(parameters: Iterable[Tensor], departure: Departure) -> None:
    for parameter in parameters:
        _departures[parameter] = departure


def forget(parameters: Iterable[Tensor]) -> None:
    for parameter in parameters:
        _departures.pop(parameter, None)  # type: ignore[no-untyped-call]


def before_step(optimizer: Optimizer) -> None:
    """Raises an error or warns if the optimizer is about to update the model of a peer that has left."""
    for group in optimizer.param_groups if _departures else ():
        for parameter in group["params"]:
            if parameter in _departures:
                _departures[parameter].before_step()
                return
