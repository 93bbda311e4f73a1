"""Detects a copy of the weights that is out of reach, and that overwrites what each sync has brought from the swarm."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import torch
from torch import Tensor

from .._core.errors import MurmurationError
from .device import Readback
from .samples import sample, spread
from .tracked_model import TrackedModel
from .views import storage_of

# With fewer entries, a step can undo a sync by chance.
MIN_MOVED = 32
# A step has undone a sync if it ends this many times closer to the weights before it than the sync moved them.
FACTOR = 8
# A copy drifts further from the swarm with every sync, so checking the join and then a few syncs is enough.
CHECK_EVERY = 8


class OverwriteCheck:
    def __init__(self, model: TrackedModel) -> None:
        self._model = model
        # A sample of the weights before and after the last sync, until the next step has been checked.
        self._sync: tuple[Tensor, Tensor] | None = None
        self._readback = Readback(3, self._sample().device)
        self._is_reading = False
        self._furthest = 0.0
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
            self._readback.start(torch.stack(sizes))
            self._is_reading = True
        if not self._is_reading or not (waits or self._readback.has_arrived):
            return
        self._is_reading = False
        distance, moved_norm, moved_count = self._readback.result()
        self._furthest = max(self._furthest, distance)
        if moved_count >= MIN_MOVED and moved_norm > FACTOR * self._furthest:
            raise MurmurationError(
                "CONFIG_INVALID",
                "optimizer: the loop restored the weights from before the last sync, which would undo the training of "
                "other peers; keep master weights inside the optimizer, and load checkpoints before joining",
            )

    def _sample(self) -> Tensor:
        return sample([storage_of(each.data) for each in spread(self._model.trainable)])
