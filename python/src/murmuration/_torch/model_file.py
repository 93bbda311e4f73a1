"""Saves and loads the tensors of a PyTorch model as a `.mur` file."""

import ctypes
import math
import os
from collections.abc import Iterator, Mapping
from typing import Any

import torch
from torch import Tensor, nn

from .._core.concatenation import Slice
from .._core.errors import MurmurationError
from .._core.model_file import reading, writing
from .group import Group
from .layout import Layout
from .model import tensors_of
from .model_tensor import ModelTensor
from .sharding.boxes import overlaps
from .sharding.shards import ShardedLayout
from .sharding.zero import copy_masters_to_model
from .tracked_model import TrackedModel

CHUNK_VALUES = 2**18
_DTYPES = {
    "F64": torch.float64,
    "F32": torch.float32,
    "F16": torch.float16,
    "BF16": torch.bfloat16,
    "F8_E4M3": torch.float8_e4m3fn,
    "F8_E5M2": torch.float8_e5m2,
    "I64": torch.int64,
    "I32": torch.int32,
    "I16": torch.int16,
    "I8": torch.int8,
    "U8": torch.uint8,
    "BOOL": torch.bool,
}
_DTYPE_NAMES = {dtype: name for name, dtype in _DTYPES.items()}


def save(model: nn.Module, path: str | os.PathLike[str], fingerprint: str, grids: Mapping[str, Any]) -> None:
    """Rank 0 writes the file. The other ranks take part only if the model is sharded."""
    group, tracked = Group(), TrackedModel(model, [], has_buffers=True)
    layout = ShardedLayout(tracked, group) if tracked.is_sharded else Layout(tracked, group)
    tensors = [each for each in tracked.tensors.values() if not each.is_packed]

    def write() -> bool:
        with writing(path, fingerprint, [_describe(each, grids) for each in tensors]) as pipe:
            for each in tensors:
                if not tracked.is_sharded and (memory := _memory_of(each, each.data.dtype)) is not None:
                    pipe.write(memory)
                    continue
                for low, staged, raw in _chunks(each.size, each.data.dtype):
                    layout.fetch([Slice(each.name, low, low + len(staged))], staged)
                    pipe.write(raw)
        return True

    if tracked.is_sharded:
        group.lead(write)
    elif group.is_leader:
        write()


def load(model: nn.Module, path: str | os.PathLike[str]) -> None:
    """Overwrites a model's parameters and buffers with a file that `Swarm.save` has written.

    The values are exact, unless the model has another dtype now. Each rank of a sharded model loads its own part.

    Raises:
        MurmurationError: If the file is damaged or has other tensors. The model then stays as it is.
    """
    tensors = {each.name: each for each in _stored_tensors(model)}
    with reading(path, {name: each.shape for name, each in tensors.items()}) as (stored, read_into):
        for each in stored:
            dtype = _DTYPES[each["dtype"]]
            if (tensor := tensors.get(each["name"])) is None:
                for _, _, raw in _chunks(math.prod(each["shape"]), dtype):
                    read_into(raw)
                continue
            if (memory := _memory_of(tensor, dtype)) is not None:
                read_into(memory)
                continue
            shard = tensor.shard
            for low, staged, raw in _chunks(tensor.size, dtype):
                read_into(raw)
                for overlap in overlaps(tensor.sharded_shape, low, low + len(staged), shard):
                    tensor.data[overlap.in_shard].copy_(overlap.of_vector(staged))
    copy_masters_to_model(tensors.values())


def _stored_tensors(model: nn.Module) -> list[ModelTensor]:
    """A base model in 4 or 8 bits is left out. Its own library stores it."""
    return [each for each in tensors_of(model) if not each.is_packed]


def _describe(each: ModelTensor, grids: Mapping[str, Any]) -> dict[str, Any]:
    data = each.data
    if data.dtype not in _DTYPE_NAMES:
        raise MurmurationError(
            "CONFIG_INVALID", f"model: {each.name} is {data.dtype}, which a file cannot hold; cast it"
        )
    optional = {"aliases": each.aliases, "outputAxis": each.output_axis, "grid": grids.get(each.name)}
    described = {"name": each.name, "dtype": _DTYPE_NAMES[data.dtype], "shape": [*each.shape]}
    return described | {key: value for key, value in optional.items() if value}


def _memory_of(each: ModelTensor, dtype: torch.dtype) -> memoryview | None:
    """Returns the bytes of a tensor without a copy, if they are all on the host, and as a file has them."""
    data = each.data
    is_plain = type(data) is Tensor and data.is_cpu and data.layout == torch.strided and not data.is_neg()
    if not (is_plain and data.is_contiguous() and data.dtype == dtype and 0 < data.numel() == each.size):
        return None
    return memoryview((ctypes.c_char * data.nbytes).from_address(data.data_ptr()))


def _chunks(size: int, dtype: torch.dtype) -> Iterator[tuple[int, Tensor, memoryview]]:
    """Yields the position of each chunk of a tensor, a vector on the host for it, and the bytes of that."""
    buffer = memoryview(bytearray(min(CHUNK_VALUES, size) * dtype.itemsize))
    for low in range(0, size, CHUNK_VALUES):
        raw = buffer[: (size - low) * dtype.itemsize]
        yield low, torch.frombuffer(raw, dtype=dtype), raw
