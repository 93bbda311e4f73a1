"""Deals the batches of `fit` to the peers. Keras shuffles alike in every process, and shows a callback no data."""

import itertools
from collections.abc import Iterator
from typing import Any

import keras

from .._arrays.row_sketch import sketch_of_rows
from .._core.data_record import Sketch
from .._core.errors import MurmurationError


def holds_arrays(epoch_iterator: Any) -> bool:
    return type(epoch_iterator.data_adapter).__name__ == "ArrayDataAdapter"


def sample_count(epoch_iterator: Any) -> int:
    """Returns 0 if it is unknown, as for a generator."""
    adapter = epoch_iterator.data_adapter
    if not adapter.num_batches or not adapter.batch_size:
        return 0
    return int((adapter.num_batches - 1) * adapter.batch_size + (adapter.partial_batch_size or adapter.batch_size))


def sketch_of(epoch_iterator: Any) -> Sketch:
    return sketch_of_rows(keras.tree.flatten(epoch_iterator.data_adapter._inputs))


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


def skip(epoch_iterator: Any, batches: int) -> None:
    """Goes on after the `batches` of earlier processes. An epoch keeps its length if that is known."""
    whole, count = epoch_iterator._get_iterator, epoch_iterator.data_adapter.num_batches
    left = batches % count if count else batches

    def resumed() -> Iterator[Any]:
        nonlocal left
        if count:
            yield from itertools.islice(itertools.chain.from_iterable(whole() for _ in range(2)), left, left + count)
            return
        while True:
            skipped, left, taken = left, 0, 0
            for taken, batch in enumerate(whole(), 1):
                if taken > skipped:
                    yield batch
            if taken > skipped or taken == 0:
                return
            left = skipped - taken

    epoch_iterator._get_iterator = resumed


def rotate(epoch_iterator: Any, shard: int, peers: int) -> None:
    """Keeps the order of the batches, for a model whose state carries over. Each peer begins at another one."""
    whole, count = epoch_iterator._get_iterator, epoch_iterator.data_adapter.num_batches
    if count is None:
        problem = "a stateful model needs consecutive batches, but the length of the data is unknown"
        raise MurmurationError("CONFIG_INVALID", f"split: {problem}; give each peer its own data, and pass split=False")

    def rotated() -> Iterator[Any]:
        first = count * shard // peers
        yield from itertools.islice(whole(), first, None)
        yield from itertools.islice(whole(), first)

    epoch_iterator._get_iterator = rotated


def _to_tensor(array: Any) -> Any:
    return None if array is None else keras.ops.convert_to_tensor(array)
