"""Gives each peer its share of data that is the same on all peers."""

import importlib
import itertools
import sys
from collections.abc import Iterable, Iterator, Mapping, Sized
from typing import Any

import numpy as np

from .._core.share import Share


def split(data: Any, shard: int, peers: int, seed: int) -> Any:
    """See `ArraySwarm.split`."""
    loading = sys.modules.get("torch.utils.data")
    if loading is not None and isinstance(data, (loading.DataLoader, loading.Dataset)):
        return importlib.import_module("murmuration._torch.data.split").split(data, shard, peers, seed)
    if isinstance(data, (str, bytes, Mapping)) or not (isinstance(data, Iterable) or hasattr(data, "__getitem__")):
        raise TypeError(f"data must be an array, a dataset or an iterable, but got {type(data).__name__}")
    # A streaming dataset of Hugging Face has `__getitem__` for its columns, but no length.
    if isinstance(data, Sized) and hasattr(data, "__getitem__"):
        return ArrayShare(data, shard, peers, seed)
    if isinstance(data, Iterator):
        return itertools.islice(data, shard, None, peers)
    return StreamShare(data, shard, peers)


class ArrayShare(Share):
    def _select(self, index: Any) -> Any:
        return np.array(self._indices, np.int64)[np.asarray(index)].tolist()

    def _gather(self, indices: list[int]) -> Any:
        # JAX takes no list as an index, and MLX no array of NumPy.
        is_jax = type(self.dataset).__module__.startswith("jax")
        return self.dataset[np.array(indices, np.int32) if is_jax else indices]


class StreamShare:
    """One peer's share of a stream. Each iteration rotates the shares."""

    def __init__(self, stream: Iterable[Any], shard: int, peers: int) -> None:
        self._stream = stream
        self._peers = peers
        self._offsets = itertools.count(shard)

    def __iter__(self) -> Iterator[Any]:
        return itertools.islice(self._stream, next(self._offsets) % self._peers, None, self._peers)
