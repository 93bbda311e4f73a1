"""Syncs one partition of the weights at a time, on a thread that works while the loop takes its next step."""

from __future__ import annotations

import concurrent.futures
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor

from ._model import ModelTensor
from ._staging import Staging
from ._transfer import Transfer
from ._views import views

Partition = Mapping[str, int]


class Stream:
    def __init__(self, transfer: Transfer) -> None:
        self._transfer = transfer
        self._staging = Staging()
        self._thread = concurrent.futures.ThreadPoolExecutor(1, "murmuration-sync")
        self._tasks: list[concurrent.futures.Future[dict[str, Any]]] = []
        # The partition whose correction has yet to be added to the weights.
        self._partition: Partition | None = None

    @property
    def is_busy(self) -> bool:
        """Whether the thread may be using the peer process."""
        return bool(self._tasks)

    def reserve(self, weights: Sequence[ModelTensor], partition: Partition) -> None:
        self._staging.reserve(partition["high"] - partition["low"], any(each.data.is_cuda for each in weights))

    def collect(self, weights: Sequence[ModelTensor]) -> set[int]:
        """Adds the received updates to the weights, and returns the indices of the tensors that have changed."""
        changed = set()
        for index, positions, values in self._transfer.collect():
            _add_entries(weights[index].data, positions, values)
            changed.add(index)
        return changed

    def snapshot(self, weights: Sequence[ModelTensor], partition: Partition) -> None:
        self._staging.snapshot([view for _, view in _views_of(weights, partition)])
        self._partition = partition

    def start(self, step_size: float | None, commit: Callable[[], dict[str, Any]]) -> None:
        """Uploads the snapshot, calls `commit`, and downloads the next weights, all in the background."""
        assert self._partition is not None
        offset = self._partition["low"]

        def sync() -> dict[str, Any]:
            values = self._staging.values()
            self._transfer.upload_range("weights", values, offset, stepSize=step_size)
            response = commit()
            self._transfer.download_change(values, offset)
            self._staging.prepare()
            return response

        self.submit(sync)

    def submit(self, request: Callable[[], dict[str, Any]]) -> None:
        self._tasks.append(self._thread.submit(request))

    def wait(self) -> dict[str, Any]:
        """Waits for the thread, and returns the response of `commit`."""
        responses = [task.result() for task in self._tasks]
        self._tasks = []
        return responses[0]

    def correct(self, weights: Sequence[ModelTensor]) -> set[int]:
        """Applies the result of the last sync, if that is still to do. Returns the indices of the changed tensors."""
        if self._partition is None:
            return set()
        indices, parts = zip(*_views_of(weights, self._partition), strict=True)
        self._staging.apply(parts)
        self._partition = None
        return set(indices)

    def decline(self) -> None:
        """Returns the last correction to the peer unused, because the loop may have loaded its final weights."""
        if self._partition is not None:
            self._transfer.upload_range("declined", self._staging.values(), self._partition["low"])
            self._partition = None

    def close(self, timeout: float) -> None:
        concurrent.futures.wait(self._tasks, timeout)
        self._thread.shutdown(wait=False, cancel_futures=True)


def _views_of(weights: Sequence[ModelTensor], partition: Partition) -> Iterator[tuple[int, Tensor]]:
    offset = 0
    for index, each in enumerate(weights):
        data = each.data
        low, high = max(0, partition["low"] - offset), min(data.numel(), partition["high"] - offset)
        offset += data.numel()
        if low < high:
            yield from ((index, view) for view in views(data, low, high))


def _add_entries(tensor: Tensor, positions: Tensor, values: Tensor) -> None:
    """Adds float32 values at distinct row-major positions, and rounds each sum once."""
    positions, values = positions.to(tensor.device), values.to(tensor.device)
    if tensor.is_contiguous() and tensor.dtype == torch.float32:
        tensor.view(-1).index_add_(0, positions, values)
        return
    rest, index = positions.long(), []
    for side in reversed(tensor.shape[1:]):
        index.append(rest % side)
        rest = rest // side
    where = (rest, *reversed(index))
    rows = tensor if tensor.dim() > 0 else tensor[None]
    rows[where] = (rows[where] + values).to(tensor.dtype)
