"""Reads and changes JAX arrays shard by shard, because XLA would gather a whole array to slice it."""

import contextlib
from collections.abc import Iterator
from typing import Any, NamedTuple

import jax
import numpy as np
from numpy.typing import NDArray

from .._core.errors import MurmurationError
from . import jax_kernels as kernels
from .backend import Floats, Indices, Pending, Shape, block_at


class _Window(NamedTuple):
    """A part of a shard that covers its overlap with a block. Its shape does not depend on the block's position."""

    start: Shape
    shape: Shape
    in_window: tuple[slice, ...]
    in_block: tuple[slice, ...]

    @property
    def is_empty(self) -> bool:
        return any(each.start == each.stop for each in self.in_block)


class _Shard(NamedTuple):
    data: Any
    start: Shape
    is_replica: bool

    def window(self, start: Shape, shape: Shape) -> _Window:
        axes = []
        for origin, length, first, side in zip(self.start, self.data.shape, start, shape):
            low, width = max(origin, first), min(length, side)
            high, begin = max(low, min(origin + length, first + side)), min(low, origin + length - width)
            axes.append((begin - origin, width, slice(low - begin, high - begin), slice(low - first, high - first)))
        return _Window(*zip(*axes)) if axes else _Window((), (), (), ())

    def locate(self, indices: Indices, shape: Shape) -> tuple[Indices, NDArray[np.intp]]:
        """Takes row-major indices of the whole array. Returns those of this shard, and their places in the input."""
        places, stride = np.arange(len(indices)), 1
        for origin, length, side in reversed([*zip(self.start, self.data.shape, shape)]):
            if length < side:
                outer = indices // (side * stride)
                inner = indices - outer * (side * stride) - origin * stride
                held = np.flatnonzero((inner >= 0) & (inner < length * stride))
                indices, places = (outer[held] * (length * stride) + inner[held]).astype(np.int32), places[held]
            stride *= length
        return indices, places


class JaxBackend:
    """Implements `Backend`. The first change of an array copies all its shards, so that later ones may donate any."""

    name = "jax"
    compiles = True

    def to_host(self, array: Any) -> Floats:
        with _shards_of(array) as shards:
            if shards[0].data.shape == array.shape:
                return kernels.to_host(shards[0].data)
            values = np.empty(array.shape, np.float32)
            for each in (each for each in shards if not each.is_replica):
                values[block_at(each.start, each.data.shape)] = kernels.to_host(each.data)
        return values

    def from_host(self, values: Floats, like: Any) -> Any:
        # An array that changed between committed and not would make the loop's functions compile again.
        return jax.device_put(values.astype(like.dtype, copy=False), like.sharding if like.committed else None)

    def read(self, array: Any, start: Shape, shape: Shape) -> Pending:
        with _shards_of(array) as shards:
            windows = [(each.data, each.window(start, shape)) for each in shards if not each.is_replica]
            parts = [(each, kernels.read(data, each.start, each.shape)) for data, each in windows if not each.is_empty]

        def assemble() -> Floats:
            block = np.empty(shape, np.float32)
            for window, part in parts:
                block[window.in_block] = part()[window.in_window]
            return block

        return parts[0][1] if len(parts) == 1 else assemble

    def take(self, array: Any, indices: Indices) -> Pending:
        with _shards_of(array) as shards:
            located = [(each.data, *each.locate(indices, array.shape)) for each in shards if not each.is_replica]
            # Padding keeps the shape of the kernel.
            parts = [(places, kernels.take(data, np.resize(local, len(indices)))) for data, local, places in located]

        def assemble() -> Floats:
            values = np.empty(len(indices), np.float32)
            for places, part in parts:
                values[places] = part()[: len(places)]
            return values

        return assemble

    def add(self, array: Any, start: Shape, values: Floats, is_private: bool) -> Any:
        def add_to(shard: _Shard) -> Any:
            window = shard.window(start, values.shape)
            if window.is_empty and is_private:
                return shard.data
            padded = values
            if values[window.in_block].shape != values.shape:
                padded = np.zeros(window.shape, np.float32)
                if not window.is_empty:
                    padded[window.in_window] = values[window.in_block]
            return kernels.add(shard.data, window.start, padded, is_private)

        with _shards_of(array) as shards:
            return _assemble(array, [add_to(each) for each in shards])

    def add_entries(self, array: Any, indices: Indices, values: Floats, is_private: bool) -> Any:
        def add_to(shard: _Shard) -> Any:
            local, places = shard.locate(indices, array.shape)
            return kernels.add_entries(shard.data, local, values[places], is_private)

        with _shards_of(array) as shards:
            return _assemble(array, [add_to(each) for each in shards])

    def warm_up(self, array: Any, block: Shape) -> None:
        entry = np.zeros(1, np.int32), np.zeros(1, np.float32)
        with _shards_of(array) as shards:
            for shard in shards:
                start, shape, *_ = shard.window(shard.start, block)
                zeros = np.zeros(shape, np.float32)
                kernels.read(shard.data, start, shape)
                kernels.add(kernels.add(shard.data, start, zeros, False), start, zeros, True).block_until_ready()
                kernels.add_entries(kernels.add_entries(shard.data, *entry, False), *entry, True).block_until_ready()


def require_supported(key: str, array: Any) -> None:
    if isinstance(array, jax.core.Tracer):
        raise MurmurationError("CONFIG_INVALID", f"model: {key} is being traced; call the swarm outside of jax.jit")
    if not array.is_fully_addressable:
        problem = f"{key} is spread over several processes, which is not supported"
        raise MurmurationError("CONFIG_INVALID", f"model: {problem}; make each process a peer of its own")
    if array.is_deleted():
        hint = "pass the result of every training step to swarm.step"
        raise MurmurationError("CONFIG_INVALID", f"model: the buffer of {key} has been donated or deleted; {hint}")


@contextlib.contextmanager
def _shards_of(array: Any) -> Iterator[list[_Shard]]:
    """It also suspends the script's mesh, under which a kernel could not run on a single device."""
    with jax.set_mesh(None) if hasattr(jax, "set_mesh") else contextlib.nullcontext():
        if isinstance(array.sharding, jax.sharding.SingleDeviceSharding):
            yield [_Shard(array, (0,) * array.ndim, False)]
        else:
            yield [
                _Shard(each.data, tuple(axis.start or 0 for axis in each.index), each.replica_id > 0)
                for each in array.addressable_shards
            ]


def _assemble(like: Any, shards: list[Any]) -> Any:
    if isinstance(like.sharding, jax.sharding.SingleDeviceSharding):
        return shards[0]
    return jax.make_array_from_single_device_arrays(like.shape, like.sharding, shards)
