"""Reads and changes a JAX array on one device. The kernels' shapes depend only on the array, so each compiles once."""

import functools
from collections.abc import Callable
from typing import Any

import jax
import jax.numpy as jnp
import numpy as np

from .backend import Floats, Indices, Pending, Shape

# Entries are padded to batches of this fraction of their array, which a step's entries rarely exceed.
BATCH_FRACTION = 32
MIN_BATCH = 256


def to_host(array: Any) -> Floats:
    # JAX would keep the copy on the host for as long as the array that it was made from.
    is_on_host = all(each.platform == "cpu" for each in array.devices())
    return np.asarray(array if is_on_host else jax.device_put(array, may_alias=False), np.float32)


def read(array: Any, start: Shape, shape: Shape) -> Pending:
    return _pending(_compiled_read(array, np.array(start, np.int32), shape))


def take(array: Any, indices: Indices) -> Pending:
    return _pending(_compiled_take(array, indices))


def add(array: Any, start: Shape, values: Floats, donates: bool) -> Any:
    return _updating(_add, donates)(array, np.array(start, np.int32), values)


def add_entries(array: Any, indices: Indices, values: Floats, donates: bool) -> Any:
    """Unless it `donates`, the result is a new array even without entries."""
    size = min(array.size, max(MIN_BATCH, array.size // BATCH_FRACTION))
    for at in range(0, max(len(indices), not donates), size):
        # JAX may read its arguments after the call has returned, so each batch has memory of its own.
        batch = np.full(size, array.size, np.int32), np.zeros(size, np.float32)
        for padded, part in zip(batch, (indices[at : at + size], values[at : at + size])):
            padded[: len(part)] = part
        array = _updating(_add_entries, donates or at > 0)(array, *batch)
    return array


def _pending(array: Any) -> Pending:
    array.copy_to_host_async()
    return lambda: np.asarray(array, np.float32)


@functools.cache
def _updating(kernel: Callable[..., Any], donates: bool) -> Any:
    return jax.jit(kernel, donate_argnums=(0,) if donates else ())


def _read(array: Any, start: Any, shape: Shape) -> Any:
    return jax.lax.dynamic_slice(array, list(start), shape)


def _take(array: Any, indices: Any) -> Any:
    return array.reshape(-1)[indices]


def _add(array: Any, start: Any, values: Any) -> Any:
    block = jax.lax.dynamic_slice(array, list(start), values.shape)
    total = block.astype(jnp.promote_types(array.dtype, jnp.float32)) + values
    return jax.lax.dynamic_update_slice(array, total.astype(array.dtype), list(start))


def _add_entries(array: Any, indices: Any, values: Any) -> Any:
    return array.reshape(-1).at[indices].add(values.astype(array.dtype), mode="drop").reshape(array.shape)


_compiled_read = jax.jit(_read, static_argnums=2)
_compiled_take = jax.jit(_take)
