"""Detects a copy of the weights that is out of reach, and that overwrites what each sync has brought from the swarm."""

import contextlib
from collections.abc import Iterator

import torch
from torch import Tensor

from .._core.samples import spread
from .._core.undone_syncs import UndoneSyncs
from .device import Readback
from .samples import sample
from .tracked_model import TrackedModel
from .views import storage_of

# A copy drifts further from the swarm with every sync, so checking the join and then a few syncs is enough.
CHECK_EVERY = 8


class OverwriteCheck:
    def __init__(self, model: TrackedModel, copies_block: bool) -> None:
        self._copies_block = copies_block
        self._unsent: Tensor | None = None
        self._model = model
        # A sample of the weights before and after the last sync, until the next step has been checked.
        self._sync: tuple[Tensor, Tensor] | None = None
        self._readback = Readback(3, self._sample().device)
        self._is_reading = False
        self._undone = UndoneSyncs("keep master weights inside the optimizer, and load checkpoints before joining")
        self._syncs = 0

    @contextlib.contextmanager
    def syncing(self) -> Iterator[None]:
        before = self._sample() if self._syncs % CHECK_EVERY == 0 and not self._is_reading else None
        self._syncs += 1
        yield
        self._sync = None if before is None else (before, self._sample())

    def check(self, waits: bool) -> None:
        """Call after each step, and before anything is published. Unless it `waits`, a device may answer later."""
        if self._sync is not None:
            (before, after), self._sync = self._sync, None
            moved = after - before
            sizes = [(self._sample().to(before.device) - before).norm(), moved.norm(), moved.count_nonzero().float()]
            self._unsent, self._is_reading = torch.stack(sizes), True
        if waits or not self._copies_block:
            self.send()
        if not self._is_reading or self._unsent is not None or not (waits or self._readback.has_arrived):
            return
        self._is_reading = False
        self._undone.check(*self._readback.result())

    def send(self) -> None:
        """Begins to copy the measurement to the host. If copies block, it waits for the next snapshot to call this."""
        if self._unsent is not None:
            self._readback.start(self._unsent)
            self._unsent = None

    def _sample(self) -> Tensor:
        return sample([storage_of(each.data) for each in spread(self._model.trainable)])
