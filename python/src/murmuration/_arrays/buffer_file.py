"""Checkpoints the arrays that change without being trained: buffers such as batch norm's, and an optimizer's state."""

import itertools
from collections.abc import Callable, Mapping, Sequence
from typing import Any, BinaryIO

import numpy as np

from .._core.state_file import StateFile
from .archive import STEPS, read_archive, write_archive
from .backend import Backend, Floats, LoopArrays
from .weights import ArrayWeights

FILE = "buffers.npz"


class BufferFile:
    def __init__(
        self,
        state: Mapping[str, Any],
        backend: Backend,
        weights: ArrayWeights,
        parts: Sequence[LoopArrays],
        steps: Callable[[], int],
    ) -> None:
        """Restores the buffers and the other parts. Takes the `state` of the response to `join`."""
        self._backend, self._weights, self._parts, self._steps = backend, weights, parts, steps
        self.file = StateFile(state, FILE, self._write, self._is_readable)
        saved = self.file.load(read_archive) or {}
        weights.restore_buffers(saved)
        for part in parts:
            own = {name.removeprefix(part.prefix): saved[name] for name in saved if name.startswith(part.prefix)}
            if own:
                self._restore(part, own, steps() - int(saved[STEPS]))

    def _restore(self, part: LoopArrays, saved: Mapping[str, Floats], later_steps: int) -> None:
        """Changes nothing if the state is that of another optimizer, or has diverged."""
        part.build()
        arrays = part.arrays()
        for key, values in saved.items():
            if key not in arrays or tuple(arrays[key].shape) != values.shape or not np.isfinite(values).all():
                return
        part.store({key: self._backend.from_host(each, arrays[key]) for key, each in saved.items()}, later_steps)

    def _loop_arrays(self) -> dict[str, Any]:
        return {part.prefix + key: each for part in self._parts for key, each in part.arrays().items()}

    def _is_readable(self) -> bool:
        """A loop that ends in the middle of a step of JAX has donated its arrays."""
        arrays = [*self._weights.untrained_arrays(), *self._loop_arrays().values()]
        return not any(each is None or getattr(each, "is_deleted", bool)() for each in arrays)

    def _write(self, file: BinaryIO) -> None:
        buffers, arrays = self._weights.changed_buffers(), self._loop_arrays()
        values = itertools.chain(buffers.values(), map(self._backend.to_host, arrays.values()))
        write_archive(file, self._steps(), [*buffers, *arrays], values)
