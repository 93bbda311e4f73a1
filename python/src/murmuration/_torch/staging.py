"""Holds one partition of the weights and a batch of received entries, so that the loop can train on during a sync."""

import itertools
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

import torch
from torch import Tensor

from .._core.concatenation import Slice
from .device import CPU, Readback, link_to
from .layout import Layout, size_of
from .model_tensor import PRECISIONS
from .stage_buffer import StageBuffer
from .touched_rows import RowSelection


class Stage:
    """Only a site's leader uses it. Between `snapshot` and `correct`, the stream's thread has the host's part."""

    def __init__(self, layout: Layout, device: torch.device) -> None:
        self._layout = layout
        self.dense = StageBuffer(torch.float32, device)
        # Its words hold two weights each.
        self.halves = StageBuffer(torch.int32, device)
        self.indices, self.values = StageBuffer(torch.int32, device), StageBuffer(torch.float32, device)
        # Each arrives after the snapshot of its device. The first carries the size of the largest step.
        self._arrivals: dict[torch.device, Readback] = {}
        self.selections: Mapping[str, RowSelection] = {}
        """By name, the tables of which the snapshot holds only some rows."""
        self._tables: list[tuple[RowSelection, Tensor]] = []
        self._half_runs: list[tuple[int, int, str]] = []

    @property
    def has_arrived(self) -> bool:
        return all(each.has_arrived for each in self._arrivals.values())

    def reserve(self, weights: int, entries: int) -> None:
        if weights > self.dense.size:
            # Partitions differ in size by one value.
            self.dense.reserve(weights + 1)
            self.halves.reserve(math.ceil(self.dense.size / 2) if self._layout.has_halves else 0)
        self.indices.reserve(entries)
        self.values.reserve(entries)

    def wait(self) -> float:
        return max(each.result()[0] for each in self._arrivals.values())

    def half_runs(self) -> list[tuple[int, int, str]]:
        return self._half_runs

    def changed_rows(self) -> list[tuple[int, bytearray]]:
        return [(each.tensor, each.packed()) for each, _ in self._tables]

    def clear_other_rows(self) -> None:
        for selection, staged in self._tables:
            kept = staged.index_select(0, selection.touched)
            staged.zero_().index_copy_(0, selection.touched, kept)

    def snapshot(self, slices: Sequence[Slice], step_size: Tensor | None, devices: Iterable[torch.device]) -> None:
        """Begins to copy slices to the host. It arrives once all these devices are done with the stage."""
        self._set_prefetched(False)
        self._tables, self._half_runs = [], []
        for each, at in zip(slices, itertools.accumulate((each.high - each.low for each in slices), initial=0)):
            if (selection := self.selections.get(each.name)) is not None:
                weights, touched = selection.weights, selection.touched
                staged = self.dense.host[at + selection.entries.start - each.low :][: weights.numel()].view_as(weights)
                self._tables.append((selection, staged.index_copy_(0, touched, weights.index_select(0, touched))))
        for device, run, part in self._runs(slices):
            # Another device may not have read its last correction from this part of the host's memory yet.
            for other in self._arrivals.keys() - {device}:
                link_to(device).wait_for(link_to(other))
            self._layout.read(run, self.dense.on(device)[part])
            for dtype, place in self._copies(device, run, part):
                if dtype in PRECISIONS:
                    self.halves.on(device).view(dtype)[place].copy_(self.dense.on(device)[place])
                    self._half_runs.append((place.start, place.stop, PRECISIONS[dtype]))
                self._buffer_of(dtype).download(device, place, dtype)
        self._arrivals = {device: self._arrivals.get(device) or Readback(1, device) for device in devices}
        for index, arrival in enumerate(self._arrivals.values()):
            arrival.start(step_size if index == 0 else None)

    def prefetch(self, slices: Sequence[Slice], devices: Iterable[torch.device], entries: int) -> None:
        """Copies the correction and the entries now, so that `correct` and `entries_on` copy nothing."""
        for device, run, part in self._runs(slices):
            for dtype, place in self._copies(device, run, part):
                self._buffer_of(dtype).uploaded(device, place, dtype)
        for device in devices:
            self.entries_on(device, entries)
        self._set_prefetched(True)

    def correct(self, slices: Sequence[Slice]) -> None:
        """Adds the correction to the weights, which keep the steps that they have taken since the snapshot."""
        for device, run, part in self._runs(slices):
            staged = self.dense.on(device)
            for dtype, place in self._copies(device, run, part):
                uploaded = self._buffer_of(dtype).uploaded(device, place, dtype)
                if dtype in PRECISIONS:
                    # These are the next weights, and the device still has their snapshot.
                    staged[place].neg_().add_(uploaded)
            self._layout.add(run, staged[part])
        for selection, table in self._tables if slices else ():
            weights, touched = selection.weights, selection.touched
            weights.index_copy_(0, touched, weights.index_select(0, touched).add_(table.index_select(0, touched)))

    def entries_on(self, device: torch.device, count: int) -> tuple[Tensor, Tensor]:
        """Returns the indices and the values of the received entries."""
        return self.indices.uploaded(device, slice(count)), self.values.uploaded(device, slice(count))

    def _set_prefetched(self, is_prefetched: bool) -> None:
        for buffer in (self.dense, self.halves, self.indices, self.values):
            buffer.is_prefetched = is_prefetched

    def _buffer_of(self, dtype: torch.dtype) -> StageBuffer:
        return self.halves if dtype in PRECISIONS else self.dense

    def _copies(self, device: torch.device, run: Sequence[Slice], part: slice) -> Iterator[tuple[torch.dtype, slice]]:
        """Divides a run into the copies that cross the bus, each with its type and its place in the stage."""
        at = part.start
        for dtype, group in itertools.groupby(run if device != CPU else (), self._layout.bus_dtype):
            size = size_of(list(group))
            yield dtype, slice(at, at + size)
            at += size

    def _runs(self, slices: Sequence[Slice]) -> Iterator[tuple[torch.device, list[Slice], slice]]:
        """Yields what is copied densely, with its place in the stage."""
        at = 0
        for is_table, group in itertools.groupby(slices, lambda each: each.name in self.selections):
            if is_table:
                for name, low, high in group:
                    rows = self.selections[name].entries
                    for first, end in [(low, rows.start), (rows.stop, high)]:
                        if first < end:
                            yield CPU, [Slice(name, first, end)], slice(at + first - low, at + end - low)
                    at += high - low
                continue
            for device, run in self._layout.runs(list(group)):
                yield device, run, slice(at, at + size_of(run))
                at += size_of(run)
