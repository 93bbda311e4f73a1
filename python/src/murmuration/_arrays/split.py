"""Gives each peer its share of data that is the same on all peers."""

import importlib
import itertools
import sys
from collections.abc import Iterable, Iterator, Mapping, Sized
from typing import Any

import numpy as np

from .._core.share import Share
from .._core.split_data import SplitData, share_of_iterator, share_of_stream


def split(data: Any, shard: int, peers: int, seed: int, account: SplitData | None = None) -> Any:
    """See `ArraySwarm.split`."""
    loading = sys.modules.get("torch.utils.data")
    if loading is not None and isinstance(data, (loading.DataLoader, loading.Dataset)):
        return importlib.import_module("murmuration._torch.data.split").split(data, shard, peers, seed, account)
    if isinstance(data, (str, bytes, Mapping)) or not (isinstance(data, Iterable) or hasattr(data, "__getitem__")):
        raise TypeError(f"data must be an array, a dataset or an iterable, but got {type(data).__name__}")
    # A streaming dataset of Hugging Face has `__getitem__` for its columns, but no length.
    if isinstance(data, Sized) and hasattr(data, "__getitem__"):
        return ArrayShare(data, shard, peers, seed, account)
    if isinstance(data, Iterator):
        return share_of_iterator(data, shard, peers, account)
    return StreamShare(data, shard, peers, account)


class ArrayShare(Share):
    def _select(self, index: Any) -> Any:
        return np.array(self._indices, np.int64)[np.asarray(index)].tolist()

    def _gather(self, indices: list[int]) -> Any:
        # JAX takes no list as an index, and MLX no array of NumPy.
        is_jax = type(self.dataset).__module__.startswith("jax")
        return self.dataset[np.array(indices, np.int32) if is_jax else indices]


class StreamShare:
    """One peer's share of a stream. Each iteration rotates the shares."""

    def __init__(self, stream: Iterable[Any], shard: int, peers: int, account: SplitData | None) -> None:
        self._stream, self._shard, self._peers = stream, shard, peers
        self._passes = None if account is None else account.add_stream()
        self._epochs = itertools.count()

    def __iter__(self) -> Iterator[Any]:
        epoch, passes = next(self._epochs), self._passes

        def whole() -> Iterator[Any]:
            return share_of_stream(self._stream, self._shard, self._peers, epoch)

        if passes is None:
            return whole()
        return passes.iterate(
            epoch, lambda share, *position: share_of_stream(self._stream, share, passes.data.shares, *position), whole
        )
