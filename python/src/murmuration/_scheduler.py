"""Lets the scheduler of a peer that joins late follow the swarm."""

from __future__ import annotations

import warnings

from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau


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
