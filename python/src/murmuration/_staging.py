"""Holds a copy of one partition of the weights on the host, so that the loop can train on while it is synced."""

from __future__ import annotations

import functools
from collections.abc import Sequence

import torch
from torch import Tensor


class SideStream:
    """Copies between a GPU and pinned memory, beside the kernels of the loop."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._stream = torch.cuda.Stream(device)  # type: ignore[no-untyped-call]

    def follow(self) -> None:
        """Makes later copies wait for the kernels that the calling thread has launched so far."""
        self._stream.wait_stream(torch.cuda.current_stream(self._device))

    def copy(self, into: Tensor, source: Tensor) -> None:
        with torch.cuda.stream(self._stream):
            into.copy_(source, non_blocking=True)

    def wait(self) -> None:
        self._stream.synchronize()


@functools.cache
def side_stream(device: torch.device) -> SideStream | None:
    return SideStream(device) if device.type == "cuda" else None


class Staging:
    """The loop's thread calls `snapshot` and `apply`. In between, another thread computes the correction."""

    def __init__(self) -> None:
        self._memory = torch.empty(0, device="cpu")
        # For each view, its float32 values on the host and on its own device.
        self._copies: list[tuple[Tensor, Tensor]] = []
        self._size = 0

    def reserve(self, size: int, is_pinned: bool) -> None:
        """Allocates memory for a partition and touches it, so that a later sync does not wait for page faults."""
        if size > len(self._memory):
            # Partitions differ in size by one value.
            self._memory = torch.zeros(size + 1, dtype=torch.float32, device="cpu", pin_memory=is_pinned)

    def snapshot(self, views: Sequence[Tensor]) -> None:
        """Begins to copy views of the weights to the host. A GPU converts them, and is not waited for."""
        sizes = [view.numel() for view in views]
        self._size = sum(sizes)
        self.reserve(self._size, any(view.is_cuda for view in views))
        self._copies = []
        for view, flat in zip(views, torch.split(self._memory[: self._size], sizes), strict=True):
            host, stream = flat.view(view.shape), side_stream(view.device)
            if stream is None:
                self._copies.append((host.copy_(view), host))
                continue
            on_device = view.to(torch.float32, copy=True, memory_format=torch.contiguous_format)
            stream.follow()
            stream.copy(host, on_device)
            self._copies.append((host, on_device))

    def values(self) -> Tensor:
        """Waits for the snapshot, and returns it as one vector. Overwrite it with the correction."""
        self._wait()
        return self._memory[: self._size]

    def prepare(self) -> None:
        """Moves the correction to the devices of the weights."""
        for host, on_device in self._copies:
            if (stream := side_stream(on_device.device)) is not None:
                stream.copy(on_device, host)
        self._wait()

    def apply(self, views: Sequence[Tensor]) -> None:
        """Adds the correction to the weights, which keep the steps that they have taken since the snapshot."""
        for view, (_, correction) in zip(views, self._copies, strict=True):
            view.add_(correction.to(view.device))
        self._copies = []

    def _wait(self) -> None:
        for stream in {side_stream(on_device.device) for _, on_device in self._copies}:
            if stream is not None:
                stream.wait()
