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
        # The weights after that step and the sizes that it gave, until the step after it has been measured.
        self._first_step: tuple[Tensor, Tensor] | None = None
        self._readback = Readback(3, self._sample().device)
        self._is_reading = False
        self._undone = UndoneSyncs("keep master weights inside the optimizer, and load checkpoints before joining")
        self._syncs = 0

    @contextlib.contextmanager
    def syncing(self) -> Iterator[None]:
        is_free = not self._is_reading and self._first_step is None
        before = self._sample() if self._syncs % CHECK_EVERY == 0 and is_free else None
        self._syncs += 1
        yield
        self._sync = None if before is None else (before, self._sample())

    def check(self, waits: bool) -> None:
        """Call after each step, and before anything is published. Unless it `waits`, a device may answer later."""
        if (sizes := self._measure()) is not None:
            self._unsent, self._is_reading = sizes, True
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

    def _measure(self) -> Tensor | None:
        """Returns the arguments of `UndoneSyncs.check`, once they are known."""
        if self._first_step is not None:
            (stepped, sizes), self._first_step = self._first_step, None
            sizes[0] = sizes[0].maximum((self._sample().to(stepped.device) - stepped).norm())
            return sizes
        if self._sync is None:
            return None
        (before, after), self._sync = self._sync, None
        moved, stepped = after - before, self._sample().to(before.device)
        sizes = torch.stack([(stepped - before).norm(), moved.norm(), moved.count_nonzero().float()])
        # The first step must not be published if it has undone the join.
        if self._syncs == 1:
            return sizes
        # On a straight path, a sync can take back just one step, which the next repeats. The one after that tells.
        self._first_step = stepped, sizes
        return None

    def _sample(self) -> Tensor:
        return sample([storage_of(each.data) for each in spread(self._model.trainable)])
