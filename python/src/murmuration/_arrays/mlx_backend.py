"""Reads and changes MLX arrays. Only the loop's thread may evaluate them, so a read does that at once."""

from typing import Any

import mlx.core as mx
import numpy as np

from .backend import Floats, Indices, Pending, Shape, block_at


class MlxBackend:
    """Implements `Backend`. MLX itself reuses the memory of an array that nothing else refers to."""

    name = "mlx"
    compiles = False

    def to_host(self, array: Any) -> Floats:
        return np.array(array.astype(mx.float32))

    def from_host(self, values: Floats, like: Any) -> Any:
        return mx.array(values).astype(like.dtype)

    def read(self, array: Any, start: Shape, shape: Shape) -> Pending:
        values = self.to_host(array[block_at(start, shape)])
        return lambda: values

    def take(self, array: Any, indices: Indices) -> Pending:
        values = self.to_host(mx.take(array, mx.array(indices)))
        return lambda: values

    def add(self, array: Any, start: Shape, values: Floats, is_private: bool) -> Any:
        total = (array[block_at(start, values.shape)].astype(mx.float32) + mx.array(values)).astype(array.dtype)
        if total.shape == array.shape:
            return total
        # While a pending slice refers to the array, its memory cannot be reused.
        mx.eval(total)
        mx.synchronize()
        return mx.slice_update(array, total, mx.array(start), tuple(range(array.ndim)))

    def add_entries(self, array: Any, indices: Indices, values: Floats, is_private: bool) -> Any:
        return array.reshape(-1).at[mx.array(indices)].add(mx.array(values).astype(array.dtype)).reshape(array.shape)

    def warm_up(self, array: Any, block: Shape) -> None:
        """Nothing is compiled."""
