"""Holds one partition of the weights and a batch of received entries, so that the loop can train on during a sync."""

import threading
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._core.shared_memory import SharedBuffer
from .backend import Pending


def vector_of(buffer: SharedBuffer, dtype: type[Any] = np.float32) -> NDArray[Any]:
    return np.frombuffer(buffer.memory.words(buffer.size), dtype) if buffer.size else np.empty(0, dtype)


class Stage:
    """Implements the core's `Stage`. The first thread that waits for the snapshot assembles it."""

    has_arrived = True

    def __init__(self) -> None:
        self.dense, self.halves, self.indices, self.values = (SharedBuffer() for _ in range(4))
        self._parts: Sequence[Pending] = ()
        self._step_size: Callable[[], float] = float
        self._lock = threading.Lock()

    def reserve(self, weights: int, entries: int) -> None:
        # Partitions differ in size by one value.
        self.dense.reserve(weights + 1 if weights > self.dense.size else 0)
        self.indices.reserve(entries)
        self.values.reserve(entries)

    def snapshot(self, parts: Sequence[Pending], step_size: Callable[[], float]) -> None:
        self._parts, self._step_size = parts, step_size

    def wait(self) -> float:
        with self._lock:
            parts, self._parts, at = self._parts, (), 0
            for values in (part() for part in parts):
                vector_of(self.dense)[at : at + len(values)] = values
                at += len(values)
            return self._step_size()

    def half_runs(self) -> list[tuple[int, int, str]]:
        return []

    def changed_rows(self) -> list[tuple[int, bytearray]]:
        return []

    def clear_other_rows(self) -> None:
        """A snapshot of arrays has all rows."""
