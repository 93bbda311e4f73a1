"""Saves and loads the arrays of a model as a `.mur` file, in the layout that the peers share."""

import math
import os
from collections.abc import Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._core.errors import MurmurationError
from .._core.model_file import reading, writing
from .backend import Backend, Model
from .layout import Layout
from .tensor import IntegerTensor, SharedTensor, share_array

_DTYPE_NAMES = {"float32": "F32", "float16": "F16", "bfloat16": "BF16"}
# NumPy has no bfloat16, which is the upper half of a float32.
_NUMPY_TYPES = {
    **{"F64": "<f8", "F32": "<f4", "F16": "<f2", "BF16": "<u2"},
    **{"I64": "<i8", "I32": "<i4", "I16": "<i2", "I8": "i1", "U8": "u1", "BOOL": "?"},
}


def tensors_of(backend: Backend, model: Model, layout: Layout | None) -> list[SharedTensor]:
    arrays = model.arrays().items()
    return [share_array(backend, model, layout, key, *each) for key, each in arrays if each[1] != "average"]


def save(tensors: list[SharedTensor], path: str | os.PathLike[str], fingerprint: str, grids: Mapping[str, Any]) -> None:
    described = [_describe(each, grids) for each in tensors]
    with writing(path, fingerprint, described) as pipe:
        for tensor, description in zip(tensors, described):
            pipe.write(np.ascontiguousarray(_encode(tensor.to_host(), description["dtype"])).data)


def load(backend: Backend, model: Model, layout: Layout | None, path: str | os.PathLike[str]) -> None:
    tensors = {each.name: each for each in tensors_of(backend, model, layout)}
    with reading(path, {name: each.shape for name, each in tensors.items()}) as (stored, read_into):
        for each in (each for each in stored if each["dtype"] not in _NUMPY_TYPES):
            problem = f"{each['name']} is stored as {each['dtype']}, which only PyTorch can load"
            raise MurmurationError("CONFIG_INVALID", f"model: {problem}; cast it before saving")
        for each in stored:
            values = np.empty(math.prod(each["shape"]), _NUMPY_TYPES[each["dtype"]])
            read_into(values.data)
            if each["dtype"] == "BF16":
                values = (values.astype(np.uint32) << 16).view(np.float32)
            if (tensor := tensors.get(each["name"])) is not None:
                kind = np.int64 if isinstance(tensor, IntegerTensor) else np.float32
                tensor.from_host(values.astype(kind, copy=False).view(np.float32))
    model.store({each.key: each.array for each in tensors.values()})


def _describe(tensor: SharedTensor, grids: Mapping[str, Any]) -> dict[str, Any]:
    dtype = "I64" if isinstance(tensor, IntegerTensor) else _DTYPE_NAMES.get(tensor.format[1])
    if dtype is None:
        problem = f"{tensor.key} is {tensor.format[1]}, which this client cannot save"
        raise MurmurationError("CONFIG_INVALID", f"model: {problem}; cast it to float32")
    optional = {"outputAxis": tensor.output_axis, "grid": grids.get(tensor.name)}
    described = {"name": tensor.name, "dtype": dtype, "shape": tensor.shape}
    return described | {key: value for key, value in optional.items() if value}


def _encode(words: NDArray[Any], dtype: str) -> NDArray[Any]:
    if dtype == "BF16":
        return (words.view(np.uint32) >> 16).astype("<u2")
    return words.astype("<f2") if dtype == "F16" else words
