"""Saves and loads `.mur` files. A child process codes them, and this module only streams the tensors."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import tempfile
from collections.abc import Iterator, Mapping
from io import BufferedReader
from typing import IO, Any, cast

import torch
from torch import Tensor, nn

from .._core.concatenation import Slice
from .._core.errors import MurmurationError
from .._core.node import start_script
from .boxes import overlaps
from .group import Group
from .layout import Layout
from .model import tensors_of
from .model_tensor import ModelTensor
from .shards import ShardedLayout
from .tracked_model import TrackedModel
from .zero import copy_masters_to_model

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
        described = [_describe(each, grids) for each in tensors]
        header = json.dumps({"fingerprint": fingerprint, "tensors": described}).encode()
        with _coder("save", path) as (pipe, _):
            pipe.write(len(header).to_bytes(4, "little") + header)
            for each in tensors:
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
    # Only the end of a file shows that all of it is sound, and a large model would not fit in memory twice.
    with tempfile.TemporaryFile() as decoded:
        with _coder("load", path) as (_, pipe):
            if not (line := pipe.readline()):
                return
            stored = json.loads(line)
            _require_same_shapes(tensors, {each["name"]: each["shape"] for each in stored}, path)
            _spool(pipe, decoded, path)
        decoded.seek(0)
        for each in stored:
            tensor = tensors[each["name"]]
            shard = tensor.shard
            for low, staged, raw in _chunks(tensor.size, _DTYPES[each["dtype"]]):
                decoded.readinto(raw)
                for overlap in overlaps(tensor.sharded_shape, low, low + len(staged), shard):
                    tensor.data[overlap.in_shard].copy_(overlap.of_vector(staged))
    copy_masters_to_model(tensors.values())


def _spool(pipe: BufferedReader, decoded: IO[bytes], path: object) -> None:
    try:
        shutil.copyfileobj(pipe, decoded)
        decoded.flush()
    except OSError as error:
        problem = f"could not decode {path} into {tempfile.gettempdir()} ({error})"
        raise MurmurationError("STATE_UNUSABLE", f"{problem}; set TMPDIR to a folder with more space") from None


def _stored_tensors(model: nn.Module) -> list[ModelTensor]:
    """A base model in 4 bits is left out. Its own library stores it."""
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


def _require_same_shapes(tensors: Mapping[str, ModelTensor], stored: Mapping[str, list[int]], path: object) -> None:
    for name in sorted({*tensors, *stored}):
        ours, theirs = [*tensors[name].shape] if name in tensors else "missing", stored.get(name, "missing")
        if ours != theirs:
            problem = f"{name} is {ours} here, but {theirs} in {path}"
            raise MurmurationError("CONFIG_INVALID", f"model: {problem}; build the model as it was when it was saved")


def _chunks(size: int, dtype: torch.dtype) -> Iterator[tuple[int, Tensor, bytearray]]:
    """Yields the position of each chunk of a tensor, a vector on the host for it, and the bytes of that."""
    for low in range(0, size, CHUNK_VALUES):
        raw = bytearray(min(CHUNK_VALUES, size - low) * dtype.itemsize)
        yield low, torch.frombuffer(raw, dtype=dtype), raw


@contextlib.contextmanager
def _coder(operation: str, path: str | os.PathLike[str]) -> Iterator[tuple[IO[bytes], BufferedReader]]:
    """Yields the input and the output of the child process. If that ends early, its error is raised afterward."""
    with start_script("model-file.mjs", operation, os.fsdecode(path)) as process:
        # Windows reports a broken pipe as EINVAL.
        with contextlib.suppress(OSError):
            yield cast(IO[bytes], process.stdin), cast(BufferedReader, process.stdout)
        report = process.communicate()[1].decode(errors="replace")
    if process.returncode == 0:
        return
    if report.startswith("{"):
        raise MurmurationError(**json.loads(report))
    problem = f"could not {operation} {os.fsdecode(path)}, because a child process exited with {process.returncode}"
    raise MurmurationError("PEER_FAILED", f"{problem}: {report[-1000:]}")
