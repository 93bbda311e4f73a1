"""Holds one partition of the weights and a batch of received entries, so that the loop can train on during a sync."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence

import numpy as np

from .backend import Pending
from .regions import CorrectionRegion, VectorRegion


class Stage:
    """Implements the core's `Stage`. The first thread that waits for the snapshot assembles it."""

    has_arrived = True

    def __init__(self) -> None:
        self.indices, self.values = VectorRegion(np.empty(0, np.int32)), VectorRegion(np.empty(0, np.float32))
        self._dense = np.empty(0, np.float32)
        self._parts: Sequence[Pending] = ()
        self._step_size: Callable[[], float] = float
        self._lock = threading.Lock()

    def reserve(self, weights: int, entries: int) -> None:
        if weights > len(self._dense):
            # Partitions differ in size by one value.
            self._dense = np.empty(weights + 1, np.float32)
        if entries > self.values.size:
            self.indices = VectorRegion(np.empty(entries, np.int32))
            self.values = VectorRegion(np.empty(entries, np.float32))

    def snapshot(self, parts: Sequence[Pending], step_size: Callable[[], float]) -> None:
        self._parts, self._step_size = parts, step_size

    def wait(self) -> float:
        with self._lock:
            parts, self._parts, at = self._parts, (), 0
            for values in (part() for part in parts):
                self._dense[at : at + len(values)] = values
                at += len(values)
            return self._step_size()

    def dense(self, size: int) -> CorrectionRegion:
        return CorrectionRegion(self._dense[:size])
