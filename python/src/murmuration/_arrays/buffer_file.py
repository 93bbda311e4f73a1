"""Checkpoints the arrays that change without being trained: buffers such as batch norm's, and an optimizer's state."""

import zipfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np

from .._core.state_file import StateFile
from .backend import Backend, Floats, OptimizerState
from .weights import ArrayWeights

FILE = "buffers.npz"
# The prefix of the optimizer's arrays, and the name of the step at which the file was written.
OPTIMIZER = "optimizer:"
STEPS = "steps:"


class BufferFile:
    """The first array of the file lists the names of the others."""

    def __init__(
        self,
        state: Mapping[str, Any],
        backend: Backend,
        weights: ArrayWeights,
        optimizer: OptimizerState | None,
        steps: Callable[[], int],
    ) -> None:
        """Restores the buffers and the optimizer. Takes the `state` of the response to `join`."""
        self._backend, self._weights, self._optimizer, self._steps = backend, weights, optimizer, steps
        self.file = StateFile(state, FILE, self._write, self._is_readable)
        saved = self.file.load(_read) or {}
        weights.restore_buffers(saved)
        own = {name.removeprefix(OPTIMIZER): each for name, each in saved.items() if name.startswith(OPTIMIZER)}
        if optimizer is not None and own:
            self._restore_optimizer(optimizer, own, steps() - int(saved[STEPS]))

    def _restore_optimizer(self, optimizer: OptimizerState, saved: Mapping[str, Floats], later_steps: int) -> None:
        """Changes nothing if the state is that of another optimizer, or has diverged."""
        optimizer.build()
        arrays = optimizer.arrays()
        for key, values in saved.items():
            if key not in arrays or tuple(arrays[key].shape) != values.shape or not np.isfinite(values).all():
                return
        optimizer.store({key: self._backend.from_host(each, arrays[key]) for key, each in saved.items()}, later_steps)

    def _optimizer_arrays(self) -> dict[str, Any]:
        return {} if self._optimizer is None else self._optimizer.arrays()

    def _is_readable(self) -> bool:
        """A loop that ends in the middle of a step of JAX has donated its arrays."""
        arrays = [*self._weights.untrained_arrays(), *self._optimizer_arrays().values()]
        return not any(each is None or getattr(each, "is_deleted", bool)() for each in arrays)

    def _write(self, file: BinaryIO) -> None:
        buffers, arrays = self._weights.changed_buffers(), self._optimizer_arrays()
        names = np.array([STEPS, *buffers, *(OPTIMIZER + key for key in arrays)], str)
        first = [names, np.array(self._steps(), np.int64), *buffers.values()]
        # `np.savez` would need the optimizer's whole state on the host at once.
        with zipfile.ZipFile(file, "w") as archive:
            for index, each in enumerate([*first, *arrays.values()]):
                with archive.open(f"arr_{index}.npy", "w", force_zip64=True) as member:
                    np.save(member, each if index < len(first) else self._backend.to_host(each))


def _read(path: Path) -> dict[str, Floats]:
    with np.load(path, allow_pickle=False) as content:
        return {str(name): content[f"arr_{index}"] for index, name in enumerate(content["arr_0"], 1)}
