"""Saves and restores the state of optimizers and their schedulers, and keeps the settings that the script has now."""

import warnings
from collections.abc import Mapping
from typing import Any

import torch
from torch import Tensor
from torch.optim import Optimizer
from torch.optim.lr_scheduler import ReduceLROnPlateau

from .schedulers import count_of, is_counting

PLATEAU_STATE = ("best", "num_bad_epochs", "cooldown_counter", "last_epoch")
# A schedule or the loop sets the learning rate.
_SET_BY_SCRIPT = ("params", "lr", "initial_lr")


class OptimizerState:
    def __init__(self, optimizer: Optimizer) -> None:
        self._initial = [dict(group) for group in optimizer.param_groups]

    def state_dict(self, optimizer: Optimizer) -> dict[str, Any] | None:
        """Returns None for a state that is spread over ranks, or that only unpickling could restore."""
        if not isinstance(optimizer, Optimizer) or hasattr(optimizer, "consolidate_state_dict"):
            return None
        # Some optimizers keep running values in their groups.
        changed = [
            {key: each for key, each in group.items() if key not in _SET_BY_SCRIPT and each is not initial.get(key)}
            for group, initial in zip(optimizer.param_groups, self._initial)
        ]
        state = {"layout": _layout_of(optimizer), "state": optimizer.state_dict().get("state"), "groups": changed}
        return state if state["state"] is not None and _is_plain(state) else None

    def load_state_dict(self, optimizer: Optimizer, saved: Mapping[str, Any]) -> bool:
        """Returns False, and changes nothing, if the state is that of another optimizer or has diverged."""
        if saved["layout"] != _layout_of(optimizer) or not _is_finite(saved):
            return False
        groups = list(optimizer.param_groups)
        optimizer.load_state_dict({**optimizer.state_dict(), "state": saved["state"]})
        # Wrappers and the loop may hold the groups themselves, which loading replaces.
        optimizer.param_groups[:] = groups
        for group, changed in zip(groups, saved["groups"]):
            group.update(changed)
        return True


def scheduler_state(scheduler: Any) -> dict[str, Any]:
    if not isinstance(scheduler, ReduceLROnPlateau):
        return {"class": type(scheduler).__name__, "count": count_of(scheduler)}
    rates = [float(group["lr"]) for group in scheduler.optimizer.param_groups]
    return {"class": type(scheduler).__name__, "rates": rates, **{key: vars(scheduler)[key] for key in PLATEAU_STATE}}


def restore_scheduler(scheduler: Any, saved: Mapping[str, Any], saved_progress: int, progress: int) -> None:
    """Steps a scheduler up to `progress`. Loading its `state_dict` would also undo a change of its length."""
    if saved["class"] != type(scheduler).__name__:
        return
    if not is_counting(scheduler):
        vars(scheduler).update({key: saved[key] for key in PLATEAU_STATE})
        for group, rate in zip(scheduler.optimizer.param_groups, saved["rates"]):
            group["lr"] = group["lr"].fill_(rate) if isinstance(group["lr"], Tensor) else rate
        return
    count = saved["count"]
    # The state may have been saved between a step of the optimizer and that of the scheduler.
    if count > 0 and saved_progress - 1 <= count <= saved_progress:
        count = progress
    elif count > saved_progress or progress < saved_progress:
        count = count * progress // saved_progress
    with warnings.catch_warnings():
        # PyTorch warns if a scheduler steps before its optimizer has.
        warnings.simplefilter("ignore", UserWarning)
        # A scheduler that follows the swarm ignores these calls.
        for _ in range(count):
            if count_of(scheduler) >= count:
                break
            scheduler.step()


def _is_finite(value: object) -> bool:
    if isinstance(value, Tensor):
        return value.is_sparse or bool(torch.isfinite(value).all())
    return all(map(_is_finite, _items_of(value) or ()))


def _is_plain(value: object) -> bool:
    if (items := _items_of(value)) is not None:
        return type(value) in (dict, list, tuple) and all(map(_is_plain, items))
    return value is None or type(value) in (Tensor, bool, int, float, str)


def _items_of(value: object) -> list[object] | None:
    if isinstance(value, Mapping):
        return [*value, *value.values()]
    return list(value) if isinstance(value, (list, tuple)) else None


def _layout_of(optimizer: Optimizer) -> list[Any]:
    shapes = [[list(each.shape) for each in group["params"]] for group in optimizer.param_groups]
    return [type(optimizer).__name__, shapes]
