"""A simulated GPU for tests. Call `install`, and then use the devices `sim:0` and `sim:1` like CUDA's.

Its tensors live in host memory. Each stream is a queue with a thread of its own, and reading a value waits for it. The
device counts launches, blocking copies and reads, refuses to mix devices, and reports accesses from two streams that no
event orders. It relies on PyTorch's experimental support for backends in Python.
"""

from __future__ import annotations

import collections
import contextlib
import math
import queue
import threading
import time
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Any

import torch
from torch import Tensor
from torch.utils.backend_registration import _DummyBackendModule, _setup_privateuseone_for_python_backend

NAME = "sim"
aten = torch.ops.aten
# A gather or scatter moves a whole sector of memory for each entry.
SECTOR_BYTES = 32
INDEXING = (aten.index_add_.default, aten.index_select.default)
# The bytes per second of an RTX 3090 on PCIe 3.
MEMORY_RATE, BUS_RATE = 900e9, 12e9
LAUNCH_SECONDS = 5e-6

Clock = dict["Stream", int]


class Event:
    def __init__(self, enable_timing: bool = False) -> None:
        self.clock: Clock = {}
        self.seconds = math.inf
        """The time at which the device reaches it, once that is known."""
        self.is_executed = threading.Event()

    def record(self, stream: Stream) -> None:
        self.seconds = max(stream.seconds, time.perf_counter())
        stream.enqueue(self.is_executed.set)
        self.clock = dict(stream.clock)

    def query(self) -> bool:
        gpu.note_call()
        return time.perf_counter() >= self.seconds

    def synchronize(self) -> None:
        gpu.note_call()
        _sleep_until(self.seconds)
        _merge(gpu.host_clock, self.clock)

    def elapsed_time(self, end: Event) -> float:
        return 1000 * (end.seconds - self.seconds)


class Stream:
    """Its thread executes work as soon as it can. `seconds` is when a device would have finished."""

    def __init__(self, device: torch.device) -> None:
        self.device = device
        self.clock: Clock = {self: 0}
        self.seconds = 0.0
        self.executed = 0
        """The position in this stream up to which the thread has got."""
        self._work: queue.SimpleQueue[Callable[[], object]] = queue.SimpleQueue()
        threading.Thread(target=self._run, daemon=True).start()

    def enqueue(self, execute: Callable[[], object], seconds: float = 0) -> None:
        gpu.note_call()
        _merge(self.clock, gpu.host_clock)
        self.clock[self] += 1
        self.seconds = max(self.seconds, time.perf_counter()) + seconds
        self._work.put(execute)

    def wait_stream(self, other: Stream) -> None:
        (event := Event()).record(other)
        self.enqueue(event.is_executed.wait)
        self.seconds = max(self.seconds, other.seconds)
        _merge(self.clock, event.clock)

    def synchronize(self, needs_results: bool = True) -> None:
        (event := Event()).record(self)
        if needs_results:
            event.is_executed.wait()
        event.synchronize()
        if gpu.error is not None:
            raise gpu.error

    def _run(self) -> None:
        torch.set_grad_enabled(False)
        while True:
            try:
                self._work.get()()
            except Exception as error:
                gpu.error = error
            self.executed += 1


class _Accesses:
    """The accesses to one allocation that another stream may not have waited for yet."""

    def __init__(self) -> None:
        self.last_writes: Clock = {}
        self._by_stream: dict[Stream, dict[tuple[int, int, bool], int]] = collections.defaultdict(dict)

    def add(self, stream: Stream, memory: Tensor, is_write: bool) -> bool:
        """Records an access to a view, and returns whether it races with an earlier one."""
        low = memory.storage_offset()
        high = low + 1 + sum((side - 1) * stride for side, stride in zip(memory.shape, memory.stride()))
        has_race = False
        for other in self._by_stream.keys() - {stream}:
            unordered = {key: at for key, at in self._by_stream[other].items() if at > stream.clock.get(other, 0)}
            has_race |= any(start < high and low < end and (is_write or wrote) for start, end, wrote in unordered)
            self._by_stream[other] = unordered
        self._by_stream[stream][low, high, is_write] = stream.clock[stream]
        if is_write:
            self.last_writes[stream] = stream.clock[stream]
        return has_race


class Gpu(_DummyBackendModule):
    """The module `torch.sim`."""

    Event = Event
    Stream = Stream

    def __init__(self) -> None:
        self.counts: collections.Counter[str] = collections.Counter()
        """Has `launches`, `blocking_copies` and `reads`."""
        self.operators: set[str] = set()
        self.races: list[str] = []
        self.threads: set[str] = set()
        """The names of the threads that have called the driver."""
        self.contexts: set[int] = set()
        """The devices that have been current, each of which would hold memory for a context."""
        self.error: Exception | None = None
        self.host_clock: Clock = {}
        self.pinned: dict[int, _Accesses] = {}
        self._streams: dict[int, Stream] = {}
        self._current = 0

    def device_count(self) -> int:
        return 2

    def current_stream(self, device: torch.device) -> Stream:
        index = device.index or 0
        if index not in self._streams:
            self._streams[index] = Stream(torch.device(NAME, index))
        return self._streams[index]

    @contextlib.contextmanager
    def device(self, device: torch.device) -> Iterator[None]:
        before, self._current = self._current, device.index
        try:
            yield
        finally:
            self._current = before

    @contextlib.contextmanager
    def stream(self, stream: Stream) -> Iterator[None]:
        """Like CUDA's, it ends by setting the stream of the device that was current, which gives that a context."""
        before, self._streams[stream.device.index] = self.current_stream(stream.device), stream
        try:
            yield
        finally:
            self._streams[stream.device.index] = before
            self.contexts.add(self._current)

    def compute(self, seconds: float, device: torch.device) -> None:
        """Launches kernels that take this long, like those of a forward and a backward pass."""
        self.current_stream(device).enqueue(lambda: None, seconds)

    def cudart(self) -> Gpu:
        return self

    def cudaHostRegister(self, address: int, size: int, flags: int) -> int:
        self.note_call()
        self.contexts.add(self._current)
        self.pinned[address] = _Accesses()
        return 0

    def cudaHostUnregister(self, address: int) -> int:
        self.note_call()
        del self.pinned[address]
        return 0

    def note_call(self) -> None:
        self.threads.add(threading.current_thread().name)

    def launch(
        self, name: str, execute: Callable[[], object], seconds: float, reads: Sequence[Any], writes: Sequence[Any]
    ) -> Stream:
        """Queues a kernel or a copy on the current stream of the tensors that it writes, or else reads."""
        stream = self.current_stream([*writes, *reads][0].device)
        stream.enqueue(execute, seconds + LAUNCH_SECONDS)
        self.counts["launches"] += 1
        self.contexts.add(stream.device.index)
        for tensor, is_write in [*((each, False) for each in reads), *((each, True) for each in writes)]:
            if tensor.accesses.add(stream, tensor.memory, is_write):
                self.races.append(f"{name} does not wait for another stream that uses its memory")
        return stream


gpu = Gpu()


class GpuTensor(Tensor):
    memory: Tensor
    accesses: _Accesses
    __torch_function__ = torch._C._disabled_torch_function_impl

    def __new__(cls, memory: Tensor, device: torch.device, accesses: _Accesses | None = None) -> GpuTensor:
        layout = {"strides": memory.stride(), "storage_offset": memory.storage_offset(), "dtype": memory.dtype}
        device = torch.device(NAME, 0) if device.index is None else device
        tensor = Tensor._make_wrapper_subclass(cls, memory.shape, device=device, **layout)
        tensor.memory, tensor.accesses = memory, accesses or _Accesses()
        return tensor

    def untyped_storage(self) -> Any:
        return self.memory.untyped_storage()

    def tolist(self) -> Any:
        return self.cpu().tolist()

    @classmethod
    def __torch_dispatch__(cls, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        first = args[0]
        if function.is_view:
            result = function(first.memory, *args[1:], **kwargs)
            views = _mapped(result, lambda view: GpuTensor(view, first.device, first.accesses))
            return list(views) if isinstance(result, list) else views
        if function is aten._local_scalar_dense.default:
            return _copy(torch.empty_like(first.memory), first).item()
        if function is aten._to_copy.default:
            memory = torch.empty_like(first.memory, dtype=kwargs.get("dtype"))
            device = kwargs.get("device", first.device)
            into = memory if device.type == "cpu" else GpuTensor(memory, device)
            return _copy(into, first, kwargs.get("non_blocking", False))
        gpu.operators.add(function.__name__)
        if function is aten.copy_.default:
            return _copy(*args, **kwargs)
        return _kernel(function, args, kwargs)


def _copy(into: Any, source: Any, non_blocking: bool = False) -> Tensor:
    reads, writes = ([each] if isinstance(each, GpuTensor) else [] for each in (source, into))
    target, values = (getattr(each, "memory", each) for each in (into, source))
    if reads and writes:
        seconds = (target.nbytes + values.nbytes) / MEMORY_RATE
        if source.device != into.device:
            gpu.current_stream(into.device).wait_stream(gpu.current_stream(source.device))
        gpu.launch("copy_", lambda: target.copy_(values), seconds, reads, writes)
        return into

    stream = gpu.current_stream([*reads, *writes][0].device)
    on_host = into if reads else source
    pinned = gpu.pinned.get(on_host.untyped_storage().data_ptr())
    is_blocking = not non_blocking or pinned is None
    gpu.counts["reads" if reads and source.numel() == 1 else "blocking_copies"] += is_blocking
    if is_blocking and reads and all(each.executed >= at for each, at in source.accesses.last_writes.items()):
        # This processor may lag behind the device in work that these values do not depend on.
        target.copy_(values)
        stream.synchronize(needs_results=False)
        return into
    # The host must not see values before a device would have produced them.
    earliest = stream.seconds if reads else 0
    gpu.launch("copy_", lambda: (_sleep_until(earliest), target.copy_(values)), target.nbytes / BUS_RATE, reads, writes)
    if pinned is not None and pinned.add(stream, on_host, is_write=bool(reads)):
        gpu.races.append("copy_ does not wait for another stream that uses its host memory")
    if is_blocking:
        stream.synchronize()
    return into


def _kernel(function: Any, args: Any, kwargs: Any) -> Tensor:
    inputs: list[Any] = []
    given = _mapped(args, lambda each: inputs.append(each) or getattr(each, "memory", each))
    if len({each.device for each in inputs if isinstance(each, GpuTensor) or each.dim() > 0}) > 1:
        raise RuntimeError(f"{function} expected all tensors to be on the same device")
    inputs = [each for each in inputs if isinstance(each, GpuTensor)]
    options = {name: value for name, value in kwargs.items() if name != "device"}
    is_in_place = function._schema.is_mutable
    output = args[0] if is_in_place else GpuTensor(_result_of(function, given, options), inputs[0].device)

    def execute() -> None:
        result = function(*given, **options)
        if not is_in_place:
            output.memory.copy_(result)

    is_indexing = function in INDEXING
    moved = 2 * SECTOR_BYTES * args[2].numel() if is_indexing else sum(each.memory.nbytes for each in [*inputs, output])
    gpu.launch(function.__name__, execute, moved / MEMORY_RATE, inputs, [output])
    return output


_results: dict[Hashable, Tensor] = {}


def _result_of(function: Any, args: Any, kwargs: Any) -> Tensor:
    """Allocates the result of a kernel."""
    key = (function, _mapped(args, lambda each: (each.shape, each.dtype)), *kwargs.items())
    if key not in _results:
        _results[key] = function(*_mapped(args, lambda each: torch.empty_like(each, device="meta")), **kwargs)
    return torch.empty_like(_results[key], device="cpu")


def _mapped(value: Any, function: Callable[[Any], Any]) -> Any:
    """Applies a function to the tensors in a value. PyTorch's pytrees would double the cost of a launch."""
    if isinstance(value, Tensor):
        return function(value)
    return tuple(_mapped(each, function) for each in value) if isinstance(value, (list, tuple)) else value


def _merge(into: Clock, other: Clock) -> None:
    into.update({stream: max(position, into.get(stream, 0)) for stream, position in other.items()})


def _sleep_until(seconds: float) -> None:
    if (left := seconds - time.perf_counter()) > 0:
        time.sleep(left)


_library = torch.library.Library("aten", "IMPL")


def install(has_streams: bool = True) -> Gpu:
    """Registers the device with PyTorch, for the rest of the process. Without side streams, it is like MPS."""
    if not has_streams:
        del Gpu.stream
    _setup_privateuseone_for_python_backend(NAME, gpu)
    empty = torch.empty

    def empty_on_device(size: Any, *, dtype: Any, device: Any, memory_format: Any = None, **_: Any) -> Tensor:
        return GpuTensor(empty(size, dtype=dtype, memory_format=memory_format or torch.contiguous_format), device)

    def strided_on_device(size: Any, strides: Any, *, dtype: Any, device: Any, **_: Any) -> Tensor:
        return GpuTensor(torch.empty_strided(size, strides, dtype=dtype), device)

    def empty_and_perhaps_pinned(*args: Any, pin_memory: bool = False, **kwargs: Any) -> Tensor:
        tensor = empty(*args, **kwargs)
        if pin_memory:
            gpu.note_call()
            gpu.pinned[tensor.untyped_storage().data_ptr()] = _Accesses()
        return tensor

    _library.impl("empty.memory_format", empty_on_device, "PrivateUse1")
    _library.impl("empty_strided", strided_on_device, "PrivateUse1")
    _library.impl("_copy_from", lambda source, into, non_blocking=False: _copy(into, source), "PrivateUse1")
    torch.empty = empty_and_perhaps_pinned
    return gpu
