"""Saves and restores the position of a scheduler, and keeps the settings that the script has now."""

import warnings
from collections.abc import Mapping
from typing import Any

from torch import Tensor
from torch.optim.lr_scheduler import ReduceLROnPlateau

from .schedulers import count_of, is_counting

PLATEAU_STATE = ("best", "num_bad_epochs", "cooldown_counter", "last_epoch")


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
