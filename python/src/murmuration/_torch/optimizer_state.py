"""Saves and restores the state of an optimizer, and keeps the settings that the script has now."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import torch
from torch import Tensor
from torch.optim import Optimizer

from .._core.errors import MurmurationError
from .model import is_optimizer, parameters_of
from .plain_values import from_plain, is_plain, to_plain

# A schedule or the loop sets the learning rate.
_SET_BY_SCRIPT = ("params", "lr", "initial_lr")
# What a scheduler and a `GradScaler` put into an optimizer.
_FOREIGN_ATTRIBUTES = ("_step_count", "grad_scale", "found_inf")


class OptimizerState:
    """Create it before the optimizer's first step. Any setting that changes afterward counts as state."""

    def __init__(self, optimizer: Optimizer, outer: Sequence[Optimizer] = ()) -> None:
        self._groups = [dict(group) for group in optimizer.param_groups]
        self._attributes = {name: each for name, each in vars(optimizer).items() if _is_running(name, each)}
        self._inner = {
            name: OptimizerState(each, [*outer, optimizer])
            for name, each in _inner_optimizers(optimizer)
            if each not in outer
        }

    def state_dict(self, optimizer: Optimizer) -> dict[str, Any]:
        """Its `state` is None if only unpickling could restore it."""
        # Some optimizers keep running values in their groups, or in attributes.
        groups = [
            {key: each for key, each in group.items() if key not in _SET_BY_SCRIPT and each is not initial.get(key)}
            for group, initial in zip(optimizer.param_groups, self._groups)
        ]
        attributes = {
            name: each
            for name, each in vars(optimizer).items()
            if _is_running(name, each) and (torch.is_tensor(each) or each is not self._attributes.get(name))
        }
        own = to_plain({"state": _entries_of(optimizer), "groups": groups, "attributes": attributes})
        inner = {name: each.state_dict(getattr(optimizer, name)) for name, each in self._inner.items()}
        if not is_plain(own) or any(each["state"] is None for each in inner.values()):
            return {"layout": layout_of(optimizer), "state": None}
        return {"layout": layout_of(optimizer), **own, "inner": inner}

    def load_state_dict(self, optimizer: Optimizer, saved: Mapping[str, Any]) -> None:
        for name, inner in saved.get("inner", {}).items():
            if name in self._inner and inner["layout"] == layout_of(getattr(optimizer, name)):
                self._inner[name].load_state_dict(getattr(optimizer, name), inner)
        _load_entries(optimizer, from_plain(saved["state"]))
        for group, changed in zip(optimizer.param_groups, from_plain(saved["groups"])):
            # The peer's checkpoint has the weights on which a schedule-free optimizer trains.
            group.update({key: each for key, each in changed.items() if key != "train_mode" or each})
        for name, value in from_plain(saved.get("attributes", {})).items():
            current = getattr(optimizer, name, None)
            if isinstance(current, Tensor) and isinstance(value, Tensor) and current.shape == value.shape:
                current.detach().copy_(value)
            elif name != "train_mode" or value:
                setattr(optimizer, name, _placed(value, parameters_of(optimizer)[0]))


def unsaved_error(path: Path, optimizer: Optimizer) -> MurmurationError:
    problem = f"lacks the state of {type(optimizer).__name__}, which holds objects other than tensors and numbers"
    hint = "load that state from a checkpoint of your own, and pass its step to join"
    return MurmurationError("STATE_UNUSABLE", f"{path}: {problem}; {hint}")


def layout_of(optimizer: Optimizer) -> list[Any]:
    """Distinguishes the optimizers of a script."""
    shapes = [[list(each.shape) for each in group["params"]] for group in optimizer.param_groups]
    return [type(optimizer).__name__, shapes]


def _inner_optimizers(optimizer: Optimizer) -> Iterator[tuple[str, Optimizer]]:
    return ((name, each) for name, each in vars(optimizer).items() if is_optimizer(each) and each is not optimizer)


def _is_running(name: str, value: object) -> bool:
    """Returns whether an attribute may be a running value. A flag usually records what this process has set up."""
    is_own = name not in _FOREIGN_ATTRIBUTES and name not in _SET_BY_SCRIPT
    return name == "train_mode" or (is_own and type(value) in (int, float, Tensor))


def _is_wrapper(optimizer: Optimizer) -> bool:
    """The `state_dict` of a wrapper may have any form, and may lack its own state or that of its inner optimizer."""
    return (
        not isinstance(optimizer, Optimizer)
        or any(_inner_optimizers(optimizer))
        or "state" not in optimizer.state_dict()
    )


def _entries_of(optimizer: Optimizer) -> Mapping[Any, Any]:
    """Returns the state of each parameter by its position, unless that is the state of an inner optimizer."""
    if not _is_wrapper(optimizer):
        entries: Mapping[Any, Any] = optimizer.state_dict()["state"]
        return entries
    state = getattr(optimizer, "state", {})
    if any(getattr(each, "state", None) is state for _, each in _inner_optimizers(optimizer)):
        return {}
    positions = {id(each): index for index, each in enumerate(parameters_of(optimizer))}
    return {positions.get(id(key), key): each for key, each in state.items()}


def _load_entries(optimizer: Optimizer, entries: Mapping[Any, Any]) -> None:
    parameters = dict(enumerate(parameters_of(optimizer)))
    if _is_wrapper(optimizer):
        for key, entry in entries.items():
            optimizer.state[parameters.get(key, key)] = _placed(entry, parameters.get(key, parameters[0]))
        return
    groups = list(optimizer.param_groups)
    optimizer.load_state_dict({**optimizer.state_dict(), "state": entries})
    # Wrappers and the loop may hold the groups themselves, which loading replaces.
    optimizer.param_groups[:] = groups
    # Loading casts all tensors to the type of their parameter, which would round master weights and counters.
    for index in entries.keys() & parameters.keys():
        loaded = optimizer.state[parameters[index]]
        for key, value in entries[index].items():
            if isinstance(value, Tensor) and isinstance(loaded.get(key), Tensor) and loaded[key].dtype != value.dtype:
                loaded[key] = value.to(loaded[key].device)


def _placed(value: Any, parameter: Tensor) -> Any:
    """Moves the tensors of a state to its parameter's device. Counters stay on the host."""
    if isinstance(value, dict):
        return {key: _placed(each, parameter) for key, each in value.items()}
    if isinstance(value, list):
        return [_placed(each, parameter) for each in value]
    return value.to(parameter.device) if torch.is_tensor(value) and value.dim() > 0 else value
