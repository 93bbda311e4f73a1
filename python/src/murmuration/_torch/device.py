"""Copies between an accelerator and the host, and measures time on it, without waiting for its queue.

Only the loop's thread calls a driver. A call from another one would create a context on the first GPU, and would break
the capture of a CUDA graph.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import math
import time
from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor

CPU = torch.device("cpu")


def stream_module(device: torch.device) -> Any:
    """Returns the module with the device's streams and events, such as `torch.cuda`, or None if it has no streams."""
    module = getattr(torch, device.type, None)
    # The streams of MPS have another interface than those of CUDA, ROCm and XPU.
    return module if device.type not in ("cpu", "mps") and hasattr(module, "stream") else None


def host_buffer(size: int, dtype: torch.dtype, is_pinned: bool) -> Tensor:
    """Allocates memory and touches it, so that a later sync does not wait for page faults."""
    return torch.empty(size, dtype=dtype, device=CPU, pin_memory=is_pinned).zero_()


class Link:
    """Copies between a device and the host. This one is for devices without streams, and blocks."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self.wait: tuple[float, float] | None = None
        """When the first wait for the device's queue began and ended, since this was set to None."""

    def await_queue(self) -> None:
        """A copy would wait for the step's own kernels too, but their time is no pause, and has to be told apart."""
        if self.wait is None and self._device != CPU:
            began = time.perf_counter()
            synchronize(self._device)
            self.wait = began, time.perf_counter()

    def allocate(self, size: int, dtype: torch.dtype) -> Tensor:
        """Returns device memory for copies."""
        return torch.empty(size, dtype=dtype, device=self._device)

    def download(self, host: Tensor, on_device: Tensor) -> None:
        """Copies what the kernels that have been launched so far leave in `on_device`."""
        self.await_queue()
        host.copy_(on_device)

    def upload(self, on_device: Tensor, host: Tensor) -> None:
        """Copies for the kernels that are launched from now on. It follows all earlier downloads."""
        self.await_queue()
        on_device.copy_(host)

    def synchronize(self) -> None:
        """Waits for all copies."""

    def wait_for(self, other: Link) -> None:
        """Makes the next copies follow those that another link has begun."""
        other.synchronize()


class SideStream(Link):
    """Copies to and from pinned memory, beside the kernels of the loop."""

    def __init__(self, device: torch.device) -> None:
        super().__init__(device)
        self._module = stream_module(device)
        self._stream = self._module.Stream(device)

    def download(self, host: Tensor, on_device: Tensor) -> None:
        self._stream.wait_stream(self._module.current_stream(self._device))
        self._copy(host, on_device)

    def upload(self, on_device: Tensor, host: Tensor) -> None:
        self._copy(on_device, host)
        self._module.current_stream(self._device).wait_stream(self._stream)

    def synchronize(self) -> None:
        self._stream.synchronize()

    def wait_for(self, other: Link) -> None:
        if isinstance(other, SideStream):
            self._stream.wait_stream(other._stream)

    def allocate(self, size: int, dtype: torch.dtype) -> Tensor:
        """The allocator may return memory that queued kernels of the loop still use, so the copies wait for those."""
        buffer = super().allocate(size, dtype)
        self._stream.wait_stream(self._module.current_stream(self._device))
        return buffer

    def _copy(self, into: Tensor, source: Tensor) -> None:
        # On its own, the stream's context would switch to the default device when it ends, and take memory there.
        with self._module.device(self._device), self._module.stream(self._stream):
            into.copy_(source, non_blocking=True)


@functools.cache
def link_to(device: torch.device) -> Link:
    return Link(device) if stream_module(device) is None else SideStream(device)


class Readback:
    """Brings a few floats from a device to the host. Any thread may poll for them."""

    def __init__(self, size: int, device: torch.device) -> None:
        self._link = link_to(device)
        self._zeros = self._source = torch.zeros(size, dtype=torch.float32, device=device)
        self._host = host_buffer(size, torch.float32, stream_module(device) is not None)

    def start(self, values: Tensor | None) -> None:
        """Sends values, or zeros, after all earlier downloads. The last ones must have arrived."""
        # The allocator must not reuse the source while it is being copied.
        self._source = self._zeros if values is None else values.nan_to_num(0).to(self._zeros.device).view(-1)
        self._host.fill_(math.nan)
        self._link.download(self._host, self._source)

    @property
    def has_arrived(self) -> bool:
        return not self._host.isnan().any()

    def result(self) -> list[float]:
        """Returns the values. Only the loop's thread may call this before they have arrived."""
        if not self.has_arrived:
            self._link.synchronize()
        values: list[float] = self._host.tolist()
        return values


def to_device(values: Tensor, device: torch.device) -> Tensor:
    """Copies a small tensor in the loop's own stream. PyTorch keeps the pinned memory until that has happened."""
    if stream_module(device) is None:
        link_to(device).await_queue()
        return values.to(device)
    pinned = host_buffer(values.numel(), values.dtype, is_pinned=True).view(values.shape).copy_(values)
    return torch.empty(values.shape, dtype=values.dtype, device=device).copy_(pinned, non_blocking=True)


class Download:
    """Copies a small vector in the loop's own stream, so that it may be dropped before it has arrived."""

    def __init__(self, values: Tensor) -> None:
        module = stream_module(values.device)
        self.host = host_buffer(len(values), values.dtype, is_pinned=module is not None).fill_(math.nan)
        if module is None:
            link_to(values.device).await_queue()
        self.host.copy_(values.nan_to_num(0, 0, 0), non_blocking=module is not None)

    @property
    def has_arrived(self) -> bool:
        return not self.host.isnan().any()


def synchronize(device: torch.device) -> None:
    """Waits for all work in the current queue of a device."""
    if device.type == "mps":
        torch.mps.synchronize()
    else:
        torch.zeros(1, dtype=torch.float32, device=device).item()


class Stopwatch:
    """Measures for how long the loop is held up. On a device with a queue, that is the time between two events."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._module = stream_module(device)
        self._intervals: collections.deque[tuple[Any, Any]] = collections.deque()
        self._seconds = 0.0

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        if self._module is not None:
            start = self._record()
            yield
            self._intervals.append((start, self._record()))
            return
        link = link_to(self._device)
        began, link.wait = time.perf_counter(), None
        yield
        waiting, resumed = link.wait or (began, began)
        # If the wait was long, the device was also busy during the launches before it.
        self._seconds += time.perf_counter() - resumed + max(0, (waiting - began) - (resumed - waiting))

    def catch_up(self) -> None:
        """Waits until the device has reached the end of the last interval, or without streams, that of its queue."""
        if self._module is None:
            link_to(self._device).await_queue()
        elif self._intervals and not self._intervals[-1][1].query():
            self._intervals[-1][1].synchronize()

    def take(self) -> float:
        """Returns the seconds of the intervals that have ended since the last call."""
        while self._intervals and self._intervals[0][1].query():
            start, end = self._intervals.popleft()
            self._seconds += start.elapsed_time(end) / 1000
        seconds, self._seconds = self._seconds, 0.0
        return seconds

    def _record(self) -> Any:
        event = self._module.Event(enable_timing=True)
        event.record(self._module.current_stream(self._device))
        return event


def is_capturing() -> bool:
    """Returns whether the current step is being recorded into a CUDA graph, and so has not run yet."""
    return bool(torch.cuda.is_initialized() and torch.cuda.is_current_stream_capturing())  # type: ignore[no-untyped-call]
