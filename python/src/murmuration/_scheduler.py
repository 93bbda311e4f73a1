"""Lets the scheduler of a peer that joins late follow the swarm."""

from __future__ import annotations

import warnings

from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau

from ._logging import warn


def advance(scheduler: object, steps: int) -> None:
    """Steps a scheduler until it has counted `steps` steps. One that follows a metric instead is left alone."""
    # Accelerate wraps a scheduler in a class that steps only after its optimizer has.
    scheduler = getattr(scheduler, "scheduler", scheduler)
    if not isinstance(scheduler, LRScheduler) or isinstance(scheduler, ReduceLROnPlateau):
        return
    # ChainedScheduler leaves the counting to its parts.
    counter = scheduler if hasattr(scheduler, "last_epoch") else getattr(scheduler, "_schedulers", [scheduler])[0]
    with warnings.catch_warnings():
        # PyTorch warns if a scheduler steps before its optimizer has.
        warnings.simplefilter("ignore", UserWarning)
        for _ in range(steps - counter.last_epoch):
            scheduler.step()


def warn_if_sized_for(scheduler: object, whole_epoch: int, own_epoch: int) -> None:
    """Warns if a schedule lasts a number of epochs of the unsplit loader, because it would then never reach its end."""
    scheduler = getattr(scheduler, "scheduler", scheduler)
    total = getattr(scheduler, "total_steps", None) or getattr(scheduler, "T_max", None)
    if isinstance(total, int) and own_epoch < whole_epoch and total % whole_epoch == 0:
        warn(
            f"the scheduler plans {total} steps, but an epoch now has {own_epoch} batches instead of {whole_epoch}; "
            "if its length comes from len(loader), create it after join"
        )
