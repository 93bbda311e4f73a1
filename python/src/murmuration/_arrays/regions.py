"""Presents arrays as the regions of 32-bit words that cross to the peer process."""

from collections.abc import Callable, Sequence

import numpy as np

from .._core.concatenation import Concatenation
from .backend import Floats
from .tensor import SharedTensor


class ModelRegion:
    """It must be read and written in ascending order. It keeps one tensor on the host for each of the two."""

    def __init__(self, tensors: Sequence[SharedTensor], on_written: Callable[[SharedTensor], None]) -> None:
        self._on_written = on_written
        self._tensors = {each.name: each for each in tensors}
        self._words = Concatenation({each.name: each.size for each in tensors})
        self._read = self._written = np.empty(0, np.float32)
        self.size = self._words.size

    def read(self, offset: int, into: memoryview) -> None:
        vector: Floats = np.frombuffer(into, np.float32)
        for name, low, high in self._words.slices(offset, offset + len(vector)):
            if low == 0:
                self._read = self._tensors[name].to_host()
            vector[: high - low] = self._read[low:high]
            vector = vector[high - low :]

    def write(self, offset: int, words: memoryview) -> None:
        vector: Floats = np.frombuffer(words, np.float32)
        for name, low, high in self._words.slices(offset, offset + len(vector)):
            tensor = self._tensors[name]
            if low == 0:
                self._written = np.empty(tensor.size, np.float32)
            self._written[low:high] = vector[: high - low]
            vector = vector[high - low :]
            if high == tensor.size:
                tensor.from_host(self._written)
                self._on_written(tensor)
