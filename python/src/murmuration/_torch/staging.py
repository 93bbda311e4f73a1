"""Holds one partition of the weights and a batch of received entries, so that the loop can train on during a sync."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import torch
from torch import Tensor

from .._core.concatenation import Slice
from .device import CPU, Readback, link_to
from .layout import Layout, size_of
from .stage_buffer import StageBuffer


class Stage:
    """Only a site's leader uses it. Between `snapshot` and `correct`, the stream's thread has the host's part."""

    def __init__(self, layout: Layout, device: torch.device) -> None:
        self._layout = layout
        self.dense = StageBuffer(torch.float32, device)
        self.indices, self.values = StageBuffer(torch.int32, device), StageBuffer(torch.float32, device)
        # Each arrives after the snapshot of its device. The first carries the size of the largest step.
        self._arrivals: dict[torch.device, Readback] = {}

    @property
    def has_arrived(self) -> bool:
        return all(each.has_arrived for each in self._arrivals.values())

    def reserve(self, weights: int, entries: int) -> None:
        # Partitions differ in size by one value.
        self.dense.reserve(weights + 1 if weights > len(self.dense.host) else 0)
        self.indices.reserve(entries)
        self.values.reserve(entries)

    def wait(self) -> float:
        return max(each.result()[0] for each in self._arrivals.values())

    def snapshot(self, slices: Sequence[Slice], step_size: Tensor | None, devices: Iterable[torch.device]) -> None:
        """Begins to copy slices to the host. It arrives once all these devices are done with the stage."""
        self._set_prefetched(False)
        for device, run, part in self._runs(slices):
            # Another device may not have read its last correction from this part of the host's memory yet.
            for other in self._arrivals.keys() - {device}:
                link_to(device).wait_for(link_to(other))
            on_device = self.dense.on(device)[part]
            self._layout.read(run, on_device)
            if device != CPU:
                link_to(device).download(self.dense.host[part], on_device)
        self._arrivals = {device: self._arrivals.get(device) or Readback(1, device) for device in devices}
        for index, arrival in enumerate(self._arrivals.values()):
            arrival.start(step_size if index == 0 else None)

    def prefetch(self, slices: Sequence[Slice], devices: Iterable[torch.device], entries: int) -> None:
        """Copies the correction and the entries now, so that `correct` and `entries_on` copy nothing."""
        for device, _, part in self._runs(slices):
            self.dense.uploaded(device, part)
        for device in devices:
            self.entries_on(device, entries)
        self._set_prefetched(True)

    def correct(self, slices: Sequence[Slice]) -> None:
        """Adds the correction to the weights, which keep the steps that they have taken since the snapshot."""
        for device, run, part in self._runs(slices):
            self._layout.add(run, self.dense.uploaded(device, part))

    def entries_on(self, device: torch.device, count: int) -> tuple[Tensor, Tensor]:
        """Returns the indices and the values of the received entries."""
        return self.indices.uploaded(device, slice(count)), self.values.uploaded(device, slice(count))

    def _set_prefetched(self, is_prefetched: bool) -> None:
        for buffer in (self.dense, self.indices, self.values):
            buffer.is_prefetched = is_prefetched

    def _runs(self, slices: Sequence[Slice]) -> Iterator[tuple[torch.device, list[Slice], slice]]:
        at = 0
        for device, run in self._layout.runs(slices):
            yield device, run, slice(at, at + size_of(run))
            at += size_of(run)
