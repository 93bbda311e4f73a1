"""Holds one partition of the weights and a batch of received entries, so that the loop can train on during a sync."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TypedDict

import torch
from torch import Tensor

from ._device import CPU, Readback, host_buffer, link_to, stream_module
from ._model import ModelTensor
from ._views import storage_indices, storage_of, views

Partition = Mapping[str, int]


class Change(TypedDict):
    """What a stage holds for the weights."""

    partition: Partition | None
    """The range that gets a dense correction."""
    pieces: list[tuple[int, int]]
    """For each tensor that gets received entries, its index and their number."""


class _Buffer:
    """A vector on the host, and on each device that needs it. It grows, but does not keep its values then."""

    def __init__(self, dtype: torch.dtype, is_pinned: bool) -> None:
        self.host = torch.empty(0, dtype=dtype, device=CPU)
        self._is_pinned = is_pinned
        self._on_devices: dict[torch.device, Tensor] = {}

    def reserve(self, size: int) -> None:
        if size > len(self.host):
            self.host = host_buffer(size, self.host.dtype, self._is_pinned)

    def on(self, device: torch.device, size: int) -> Tensor:
        """Returns the first `size` values on a device. On the CPU, they are those of `host`."""
        if device == CPU:
            self.reserve(size)
            return self.host[:size]
        if len(self._on_devices.get(device, ())) < size:
            self._on_devices[device] = link_to(device).allocate(max(size, len(self.host)), self.host.dtype)
        return self._on_devices[device][:size]


class Stage:
    """The loop's thread calls the methods. Between `snapshot` and `apply`, another thread works on the host's buffers."""

    def __init__(self, weights: Sequence[ModelTensor]) -> None:
        devices = list(dict.fromkeys(each.tensor.device for each in weights))
        is_pinned = any(stream_module(device) is not None for device in devices)
        self.dense = _Buffer(torch.float32, is_pinned)
        """A snapshot of a partition, which the other thread replaces with its correction."""
        self.indices, self.values = _Buffer(torch.int32, is_pinned), _Buffer(torch.float32, is_pinned)
        # Each arrives after the snapshot of its device. The first carries the size of the largest step.
        self._arrivals = [Readback(1, device) for device in devices]

    def reserve(self, weights: int, entries: int) -> None:
        # Partitions differ in size by one value.
        self.dense.reserve(weights + 1 if weights > len(self.dense.host) else 0)
        self.indices.reserve(entries)
        self.values.reserve(entries)

    def snapshot(self, weights: Sequence[ModelTensor], partition: Partition | None, step_size: Tensor | None) -> None:
        """Begins to copy a partition to the host. The other thread may use the stage once that has arrived."""
        for run, host, on_device in self._runs(weights, partition):
            for view, staged in _pairs(run, on_device):
                staged.copy_(view)
            if on_device.device != CPU:
                link_to(on_device.device).download(host, on_device)
        for index, arrival in enumerate(self._arrivals):
            arrival.start(step_size if index == 0 else None)

    @property
    def has_arrived(self) -> bool:
        return all(each.has_arrived for each in self._arrivals)

    def wait(self) -> float:
        """Waits for the snapshot, and returns the step size that came with it."""
        return max(each.result()[0] for each in self._arrivals)

    def apply(
        self, weights: Sequence[ModelTensor], change: Change, is_source: bool, share: Callable[[Tensor], None]
    ) -> None:
        """Adds a change to the weights, which keep the steps that they have taken since the snapshot.

        Args:
            is_source: Whether this process has the change on its host.
            share: Gives the other ranks the values of the source.
        """

        def fetch(on_device: Tensor, host: Tensor) -> Tensor:
            if is_source and on_device.device != CPU:
                link_to(on_device.device).upload(on_device, host)
            share(on_device)
            return on_device

        for run, host, on_device in self._runs(weights, change["partition"]):
            for view, correction in _pairs(run, fetch(on_device, host)):
                view.add_(correction)
        total = sum(count for _, count in change["pieces"])
        batches: dict[torch.device, tuple[Tensor, dict[torch.dtype, Tensor]]] = {}
        at = 0
        for index, count in change["pieces"]:
            tensor = weights[index].data
            if tensor.device not in batches:
                buffers = (self.indices, self.values)
                indices, values = (fetch(each.on(tensor.device, total), each.host[:total]) for each in buffers)
                batches[tensor.device] = indices, {torch.float32: values}
            indices, by_dtype = batches[tensor.device]
            # The peer has rounded each value to its tensor's precision.
            if tensor.dtype not in by_dtype:
                by_dtype[tensor.dtype] = by_dtype[torch.float32].to(tensor.dtype)
            part = slice(at, at + count)
            storage_of(tensor).index_add_(0, storage_indices(tensor, indices[part]), by_dtype[tensor.dtype][part])
            at += count

    def _runs(
        self, weights: Sequence[ModelTensor], partition: Partition | None
    ) -> Iterator[tuple[list[Tensor], Tensor, Tensor]]:
        """Yields consecutive views of a partition that share a device, with their place on the host and on that device."""
        if partition is None:
            return
        at, size = 0, partition["high"] - partition["low"]
        for device, group in itertools.groupby(_views_of(weights, partition), lambda view: view.device):
            run, on_device = list(group), self.dense.on(device, size)
            part = slice(at, at + sum(view.numel() for view in run))
            yield run, self.dense.host[part], on_device[part]
            at = part.stop


def _views_of(weights: Sequence[ModelTensor], partition: Partition) -> Iterator[Tensor]:
    offset = 0
    for each in weights:
        low, high = max(0, partition["low"] - offset), min(each.size, partition["high"] - offset)
        offset += each.size
        if low < high:
            yield from views(each.data, low, high)


def _pairs(run: Sequence[Tensor], vector: Tensor) -> Iterator[tuple[Tensor, Tensor]]:
    """Pairs each view with its part of a vector."""
    for view, part in zip(run, torch.split(vector, [view.numel() for view in run]), strict=True):
        yield view, part.view(view.shape)
