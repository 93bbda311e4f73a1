"""The values that `torch.load` can read without running code from the file."""

import collections
from collections.abc import Mapping
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

# The only key of a dictionary that stands for a `deque`.
_DEQUE = "collections.deque"
_TYPES = (type(None), Tensor, nn.Parameter, bool, int, float, str, torch.Size, torch.dtype)


def to_plain(value: Any) -> Any:
    """Replaces the containers and numbers that have a plain equivalent."""
    if isinstance(value, Mapping):
        return {key: to_plain(each) for key, each in value.items()}
    if isinstance(value, collections.deque):
        return {_DEQUE: (to_plain(list(value)), value.maxlen)}
    if type(value) in (list, tuple):
        return type(value)(map(to_plain, value))
    return value.item() if isinstance(value, np.generic) else value


def from_plain(value: Any) -> Any:
    if isinstance(value, dict):
        restored = {key: from_plain(each) for key, each in value.items()}
        return collections.deque(*restored[_DEQUE]) if _DEQUE in restored else restored
    return type(value)(map(from_plain, value)) if type(value) in (list, tuple) else value


def is_plain(value: object) -> bool:
    """Includes the tensors that a library such as torchao has declared safe."""
    if (items := _items_of(value)) is not None:
        return all(map(is_plain, items))
    declared = getattr(torch.serialization, "get_safe_globals", list)
    return type(value) in _TYPES or (isinstance(value, Tensor) and type(value) in declared())


def is_finite(value: object) -> bool:
    if type(value) is Tensor:
        return value.is_sparse or bool(torch.isfinite(value).all())
    return all(map(is_finite, _items_of(value) or ()))


def _items_of(value: Any) -> list[object] | None:
    if type(value) is dict:
        return [*value, *value.values()]
    return list(value) if type(value) in (list, tuple) else None
