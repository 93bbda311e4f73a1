"""Notices a loop that trains on after its peer has left, which would otherwise look like training in the swarm."""

from collections.abc import Iterable

from torch import Tensor
from torch.optim import Optimizer
from torch.utils.weak import WeakIdKeyDictionary

from .._core.departure import Departure

# The keys are weak, so that a model that is no longer used is freed.
_departures = WeakIdKeyDictionary()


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
