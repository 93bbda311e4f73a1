"""One array of a model, in the layout that the peers share."""

from __future__ import annotations

import copy
import math
import zlib
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np

from .._core.samples import probe_positions
from .backend import Backend, Floats, Indices, Model, Naming, Pending, Role, Shape
from .layout import Layout, laid_out

# A range is moved in blocks of whole rows, with about this many values. Their fixed shape compiles only once.
BLOCK_VALUES = 2**18
LARGE_VALUES = 2**22
# The tensors that change without a gradient are all buffers to the peer.
_PEER_ROLES = {"average": "buffer"}


class _Block(NamedTuple):
    start: Shape
    """The position in the array."""
    inside: slice
    """The part of the flattened block that belongs to the range."""
    of_range: slice


class SharedTensor:
    """Positions count the elements of the transposed array in row-major order."""

    def __init__(self, backend: Backend, key: str, array: Any, role: Role, naming: Naming) -> None:
        self.key, self.name, self.role = key, naming.name, role
        self.format = format_of(array)
        self.shape: Shape = tuple(array.shape[axis] for axis in naming.axes)
        self.size = math.prod(self.shape)
        self.output_axis = _output_axis(naming)
        self._scale, self._statistic = naming.scale, naming.statistic
        self._backend = backend
        self._axes = naming.axes
        self._inverse = tuple(np.argsort(naming.axes).tolist())
        self._row = max(1, math.prod(self.shape[1:]))
        self._block_rows = min(self.size // self._row, max(1, BLOCK_VALUES // self._row))
        self._block_shape = (self._block_rows, *self.shape[1:]) if self.shape else ()
        self.array = array
        self.rebind(array)

    def rebind(self, array: Any) -> None:
        """Takes the loop's current array."""
        # A JAX loop that donates its weights keeps no old ones, so a large array can be changed without a copy.
        is_donated = hasattr(self.array, "is_deleted") and self.array.is_deleted()
        self._may_donate = is_donated and self.size >= LARGE_VALUES
        self.array, self.is_modified = array, False

    def with_array(self, array: Any) -> SharedTensor:
        """Returns another array of this shape, such as the gradient, in the same layout."""
        other = copy.copy(self)
        other.array = array
        return other

    def describe(self) -> dict[str, Any]:
        positions = [] if self.role == "trainable" else probe_positions(self.size)
        probe = np.nan_to_num(self.take(np.array(positions, np.int32))(), posinf=0, neginf=0) if positions else ()
        dtype = self.format[1]
        return {
            "name": self.name,
            "role": _PEER_ROLES.get(self.role, self.role),
            "shape": self.shape,
            "precision": dtype if dtype in ("bfloat16", "float16") else "float32",
            "probe": [float(each) for each in probe],
            **({} if self.output_axis is None else {"outputAxis": self.output_axis}),
            **({} if self._scale is None else {"scale": self._scale}),
            **({} if self._statistic is None else {"statistic": self._statistic}),
        }

    def checksum(self) -> int:
        return zlib.crc32(np.ascontiguousarray(self._backend.to_host(self.array)).data)

    def to_host(self) -> Floats:
        return self._backend.to_host(self.array).transpose(self._axes).reshape(-1)

    def from_host(self, values: Floats) -> None:
        self._replace(self._backend.from_host(self._in_own_layout(values, self.shape), self.array))

    def read(self, low: int, high: int) -> list[Pending]:
        """Begins to copy a range, in consecutive parts."""

        def part_of(block: _Block) -> Pending:
            pending = self._backend.read(self.array, block.start, self._own(self._block_shape))
            return lambda: pending().transpose(self._axes).reshape(-1)[block.inside]

        return [part_of(block) for block in self._blocks(low, high, self._block_rows)]

    def add(self, low: int, values: Floats) -> None:
        high = low + len(values)
        # Where shapes are free, one block takes all rows, because MLX would copy the array for each block.
        rows = self._block_rows if self._backend.compiles else (high - 1) // self._row + 1 - low // self._row
        for block in self._blocks(low, high, rows):
            padded = np.zeros(rows * self._row, np.float32)
            padded[block.inside] = values[block.of_range]
            change = self._in_own_layout(padded, (rows, *self.shape[1:]) if self.shape else ())
            self._replace(self._backend.add(self.array, block.start, change, self._is_private))

    def take(self, positions: Indices) -> Pending:
        return self._backend.take(self.array, self._own_indices(positions))

    def add_entries(self, positions: Indices, values: Floats) -> None:
        self._replace(self._backend.add_entries(self.array, self._own_indices(positions), values, self._is_private))

    def warm_up(self) -> None:
        self._backend.warm_up(self.array, self._own(self._block_shape))

    @property
    def _is_private(self) -> bool:
        return self.is_modified or self._may_donate

    def _replace(self, array: Any) -> None:
        self.array, self.is_modified = array, True

    def _blocks(self, low: int, high: int, block_rows: int) -> Iterator[_Block]:
        size, rows = block_rows * self._row, self.size // self._row
        for first in range(low - low % self._row, high, size):
            # The last block begins early enough to fit.
            row = min(first // self._row, rows - block_rows)
            start, end, offset = max(low, first), min(high, first + size), row * self._row
            position = (row, *[0] * (len(self.shape) - 1))
            yield _Block(self._own(position), slice(start - offset, end - offset), slice(start - low, end - low))

    def _own(self, by_shared_axis: Shape) -> Shape:
        return tuple(by_shared_axis[axis] for axis in self._inverse)

    def _in_own_layout(self, values: Floats, shape: Shape) -> Floats:
        return np.asarray(values.reshape(shape).transpose(self._inverse), order="C")

    def _own_indices(self, positions: Indices) -> Indices:
        if self._axes == tuple(sorted(self._axes)):
            return positions
        # This is several times as fast as `unravel_index`, because NumPy vectorizes a division by a scalar.
        own_shape, indices, rest = self.format[0], np.zeros_like(positions), positions
        for axis in reversed(self._axes):
            quotient = rest // own_shape[axis]
            indices += (rest - quotient * own_shape[axis]) * math.prod(own_shape[axis + 1 :])
            rest = quotient
        return indices


class IntegerTensor(SharedTensor):
    """A buffer such as a counter. On the host, each element is an int64 in two words, which `size` counts."""

    def __init__(self, backend: Backend, key: str, array: Any, role: Role, naming: Naming) -> None:
        super().__init__(backend, key, array, role, naming)
        self.size *= 2

    def describe(self) -> dict[str, Any]:
        shape = (*self.shape, 2)
        return {"name": self.name, "role": "buffer", "shape": shape, "precision": "integer", "probe": [self.checksum()]}

    def checksum(self) -> int:
        return zlib.crc32(self.to_host().data)

    def to_host(self) -> Floats:
        return np.asarray(self.array, np.int64).transpose(self._axes).flatten().view(np.float32)

    def from_host(self, values: Floats) -> None:
        integers: Any = values.view(np.int64)
        super().from_host(integers)


def share_array(
    backend: Backend, model: Model, layout: Layout | None, key: str, array: Any, role: Role
) -> SharedTensor:
    shape, dtype = format_of(array)
    kind = SharedTensor if "float" in dtype else IntegerTensor
    return kind(backend, key, array, role, laid_out(model.naming(key, shape), shape, layout))


def format_of(array: Any) -> tuple[Shape, str]:
    """Returns the shape, and the name of the type without that of its library."""
    return tuple(array.shape), str(array.dtype).rpartition(".")[2]


def _output_axis(naming: Naming) -> str | None:
    if naming.output_axis is None:
        return None
    return {naming.axes[-1]: "last", naming.axes[0]: "first"}.get(naming.output_axis)
