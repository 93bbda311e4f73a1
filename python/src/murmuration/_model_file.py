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

from ._errors import MurmurationError
from ._model import ModelTensor, tensors_of
from ._node import start_script
from ._views import views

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
    tensors = _stored_tensors(model)
    header = json.dumps({"fingerprint": fingerprint, "tensors": [_describe(each, grids) for each in tensors]}).encode()
    with _coder("save", path) as (pipe, _):
        pipe.write(len(header).to_bytes(4, "little") + header)
        for each in tensors:
            for view, staged, raw in _chunks(each.data, each.data.dtype):
                staged.copy_(view)
                pipe.write(raw)


def load(model: nn.Module, path: str | os.PathLike[str]) -> None:
    """Overwrites a model's parameters and buffers with a file that `Swarm.save` has written.

    The values are exact, unless the model has another dtype now.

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
            for view, staged, raw in _chunks(tensors[each["name"]].data, _DTYPES[each["dtype"]]):
                decoded.readinto(raw)
                view.copy_(staged)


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
    described = {"name": each.name, "dtype": _DTYPE_NAMES[data.dtype], "shape": [*data.shape]}
    return described | {key: value for key, value in optional.items() if value}


def _require_same_shapes(tensors: Mapping[str, ModelTensor], stored: Mapping[str, list[int]], path: object) -> None:
    for name in sorted({*tensors, *stored}):
        ours, theirs = [*tensors[name].data.shape] if name in tensors else "missing", stored.get(name, "missing")
        if ours != theirs:
            problem = f"{name} is {ours} here, but {theirs} in {path}"
            raise MurmurationError("CONFIG_INVALID", f"model: {problem}; build the model as it was when it was saved")


def _chunks(tensor: Tensor, dtype: torch.dtype) -> Iterator[tuple[Tensor, Tensor, bytearray]]:
    """Yields the views of a tensor in row-major order, each with a tensor on the host and the bytes of that."""
    for start in range(0, tensor.numel(), CHUNK_VALUES):
        for view in views(tensor, start, min(tensor.numel(), start + CHUNK_VALUES)):
            raw = bytearray(view.numel() * dtype.itemsize)
            yield view, torch.frombuffer(raw, dtype=dtype).view(view.shape), raw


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
