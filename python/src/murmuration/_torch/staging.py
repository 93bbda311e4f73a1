"""Holds one partition of the weights and a batch of received entries, so that the loop can train on during a sync."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import torch
from torch import Tensor

from .._core.concatenation import Slice
from .._core.weights import Region
from .device import CPU, Readback, host_buffer, link_to
from .layout import Layout, size_of
from .regions import CorrectionRegion, VectorRegion


class _Buffer:
    """A vector on the host, and on each device that needs it. It grows, but does not keep its values then."""

    def __init__(self, dtype: torch.dtype, is_pinned: bool) -> None:
        self.host = torch.empty(0, dtype=dtype, device=CPU)
        self._is_pinned = is_pinned
        self._on_devices: dict[torch.device, Tensor] = {}
        self.is_prefetched = False

    def reserve(self, size: int) -> None:
        if size > len(self.host):
            self.host = host_buffer(size, self.host.dtype, self._is_pinned)

    def on(self, device: torch.device) -> Tensor:
        if device == CPU:
            return self.host
        if len(self._on_devices.get(device, ())) < len(self.host):
            self._on_devices[device] = link_to(device).allocate(len(self.host), self.host.dtype)
        return self._on_devices[device]

    def uploaded(self, device: torch.device, part: slice) -> Tensor:
        on_device = self.on(device)[part]
        if device != CPU and not self.is_prefetched:
            link_to(device).upload(on_device, self.host[part])
        return on_device


class Stage:
    """Only a site's leader uses it. Between `snapshot` and `correct`, the stream's thread has the host's part."""

    def __init__(self, layout: Layout, is_pinned: bool) -> None:
        self._layout = layout
        self._dense = _Buffer(torch.float32, is_pinned)
        self._indices, self._values = _Buffer(torch.int32, is_pinned), _Buffer(torch.float32, is_pinned)
        # Each arrives after the snapshot of its device. The first carries the size of the largest step.
        self._arrivals: dict[torch.device, Readback] = {}

    @property
    def indices(self) -> Region:
        return VectorRegion(self._indices.host)

    @property
    def values(self) -> Region:
        return VectorRegion(self._values.host)

    @property
    def has_arrived(self) -> bool:
        return all(each.has_arrived for each in self._arrivals.values())

    def reserve(self, weights: int, entries: int) -> None:
        # Partitions differ in size by one value.
        self._dense.reserve(weights + 1 if weights > len(self._dense.host) else 0)
        self._indices.reserve(entries)
        self._values.reserve(entries)

    def wait(self) -> float:
        return max(each.result()[0] for each in self._arrivals.values())

    def dense(self, size: int) -> Region:
        return CorrectionRegion(self._dense.host[:size])

    def snapshot(self, slices: Sequence[Slice], step_size: Tensor | None, devices: Iterable[torch.device]) -> None:
        """Begins to copy slices to the host. It arrives once all these devices are done with the stage."""
        self._set_prefetched(False)
        for device, run, part in self._runs(slices):
            # Another device may not have read its last correction from this part of the host's memory yet.
            for other in self._arrivals.keys() - {device}:
                link_to(device).wait_for(link_to(other))
            on_device = self._dense.on(device)[part]
            self._layout.read(run, on_device)
            if device != CPU:
                link_to(device).download(self._dense.host[part], on_device)
        self._arrivals = {device: self._arrivals.get(device) or Readback(1, device) for device in devices}
        for index, arrival in enumerate(self._arrivals.values()):
            arrival.start(step_size if index == 0 else None)

    def prefetch(self, slices: Sequence[Slice], devices: Iterable[torch.device], entries: int) -> None:
        """Copies the correction and the entries now, so that `correct` and `entries_on` copy nothing."""
        for device, _, part in self._runs(slices):
            self._dense.uploaded(device, part)
        for device in devices:
            self.entries_on(device, entries)
        self._set_prefetched(True)

    def correct(self, slices: Sequence[Slice]) -> None:
        """Adds the correction to the weights, which keep the steps that they have taken since the snapshot."""
        for device, run, part in self._runs(slices):
            self._layout.add(run, self._dense.uploaded(device, part))

    def entries_on(self, device: torch.device, count: int) -> tuple[Tensor, Tensor]:
        """Returns the indices and the values of the received entries."""
        return self._indices.uploaded(device, slice(count)), self._values.uploaded(device, slice(count))

    def _set_prefetched(self, is_prefetched: bool) -> None:
        for buffer in (self._dense, self._indices, self._values):
            buffer.is_prefetched = is_prefetched

    def _runs(self, slices: Sequence[Slice]) -> Iterator[tuple[torch.device, list[Slice], slice]]:
        at = 0
        for device, run in self._layout.runs(slices):
            yield device, run, slice(at, at + size_of(run))
            at += size_of(run)
