"""Reads and changes JAX arrays with kernels whose shapes depend only on the array, so that each compiles once."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import jax
import jax.numpy as jnp
import numpy as np

from .._core.errors import MurmurationError
from .backend import Floats, Indices, Pending, Shape

# Entries are padded to batches of this fraction of their array, which a step's entries rarely exceed.
BATCH_FRACTION = 32
MIN_BATCH = 256


class JaxBackend:
    """Implements `Backend`."""

    name = "jax"
    compiles = True

    def to_host(self, array: Any) -> Floats:
        return np.asarray(array, np.float32)

    def from_host(self, values: Floats, like: Any) -> Any:
        # An array that changed between committed and not would make the loop's functions compile again.
        return jax.device_put(values.astype(like.dtype, copy=False), _placement(like))

    def read(self, array: Any, start: Shape, shape: Shape) -> Pending:
        return _pending(_compiled_read(array, np.array(start, np.int32), shape))

    def take(self, array: Any, indices: Indices) -> Pending:
        return _pending(_compiled_take(array, indices))

    def add(self, array: Any, start: Shape, values: Floats, is_private: bool) -> Any:
        return _updating(_add, _placement(array), is_private)(array, np.array(start, np.int32), values)

    def add_entries(self, array: Any, indices: Indices, values: Floats, is_private: bool) -> Any:
        size = min(array.size, max(MIN_BATCH, array.size // BATCH_FRACTION))
        for at in range(0, len(indices), size):
            # JAX may read its arguments after the call has returned, so each batch has memory of its own.
            batch = np.full(size, array.size, np.int32), np.zeros(size, np.float32)
            for padded, part in zip(batch, (indices[at : at + size], values[at : at + size])):
                padded[: len(part)] = part
            array = _updating(_add_entries, _placement(array), is_private or at > 0)(array, *batch)
        return array


def require_supported(key: str, array: Any) -> None:
    if isinstance(array, jax.core.Tracer):
        raise MurmurationError("CONFIG_INVALID", f"model: {key} is being traced; call the swarm outside of jax.jit")
    if not array.is_fully_addressable:
        problem = f"{key} is spread over several processes, which is not supported"
        raise MurmurationError("CONFIG_INVALID", f"model: {problem}; make each process a peer of its own")
    if array.is_deleted():
        hint = "pass the result of every training step to swarm.step"
        raise MurmurationError("CONFIG_INVALID", f"model: the buffer of {key} has been donated or deleted; {hint}")


def _placement(array: Any) -> Any:
    return array.sharding if array.committed else None


def _pending(array: Any) -> Pending:
    array.copy_to_host_async()
    return lambda: np.asarray(array, np.float32)


@functools.cache
def _updating(kernel: Callable[..., Any], sharding: Any, donates: bool) -> Any:
    placement = {} if sharding is None else {"out_shardings": sharding}
    return jax.jit(kernel, donate_argnums=(0,) if donates else (), **placement)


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
