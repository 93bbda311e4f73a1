"""Deals the batches of `fit` to the peers. Keras shuffles alike in every process, and shows a callback no data."""

from __future__ import annotations

import inspect
import itertools
import traceback
from collections.abc import Iterator
from typing import Any

import keras


def epoch_iterator_of_fit() -> Any:
    """Returns what feeds the running `fit`, or None if it is not there, as in a `fit` of the user's own."""
    for frame, _ in traceback.walk_stack(inspect.currentframe()):
        found = frame.f_locals.get("epoch_iterator") if frame.f_code.co_name == "fit" else None
        if hasattr(found, "_get_iterator") and hasattr(found, "data_adapter"):
            return found
    return None


def holds_arrays(epoch_iterator: Any) -> bool:
    return type(epoch_iterator.data_adapter).__name__ == "ArrayDataAdapter"


def deal(epoch_iterator: Any, shard: int, peers: int) -> None:
    """Keeps the length of an epoch, which then makes `peers` passes over the data and takes a share of each."""
    whole, adapter = epoch_iterator._get_iterator, epoch_iterator.data_adapter
    # PyTorch's loader would shuffle differently from a peer on JAX.
    is_converted = holds_arrays(epoch_iterator) and keras.backend.backend() == "torch"

    def share() -> Iterator[Any]:
        for index in range(peers):
            if index > 0:
                adapter.on_epoch_end()
                adapter.on_epoch_begin()
            batches = adapter.get_numpy_iterator() if is_converted else whole()
            for batch in itertools.islice(batches, (shard + index) % peers, None, peers):
                yield keras.tree.map_structure(_to_tensor, batch) if is_converted else batch

    epoch_iterator._get_iterator = share


def _to_tensor(array: Any) -> Any:
    return None if array is None else keras.ops.convert_to_tensor(array)
