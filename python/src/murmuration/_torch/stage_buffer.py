"""A vector that the peer process maps, and that a device copies to and from."""

import contextlib
import os
import weakref
from collections.abc import Callable, Iterable

import torch
from torch import Tensor

from .._core.shared_memory import SharedBuffer
from .device import CPU, host_buffer, link_to, stream_module

# Memory that is registered with this flag counts as pinned on every GPU.
HOST_REGISTER_PORTABLE = 1


class StageBuffer(SharedBuffer):
    """`host` is the shared memory itself, or a pinned copy if the driver cannot pin that in place."""

    def __init__(self, dtype: torch.dtype, device: torch.device) -> None:
        super().__init__()
        self.host = self._shared = torch.empty(0, dtype=dtype, device=CPU)
        self.is_prefetched = False
        self._device = device
        self._on_devices: dict[torch.device, Tensor] = {}
        self._unpin: Callable[[], object] = lambda: None

    def reserve(self, size: int) -> None:
        if size <= self.size:
            return
        self._unpin()
        super().reserve(size)
        # Touching the pages now saves a later sync their faults.
        self.host = self._shared = torch.frombuffer(self.memory.words(size), dtype=self.host.dtype).zero_()
        if stream_module(self._device) is None:
            return
        if pin_in_place(self._shared, self._device):
            unpin = weakref.finalize(self, _unpin, self._shared, self._device, self._on_devices, os.getpid())
            unpin.atexit = False
            self._unpin = unpin
        else:
            self.host = host_buffer(size, self.host.dtype, True)

    def before_request(self, count: int) -> None:
        if self.host is not self._shared:
            self._shared[:count].copy_(self.host[:count])

    def after_response(self, count: int) -> None:
        if self.host is not self._shared:
            self.host[:count].copy_(self._shared[:count])

    def on(self, device: torch.device) -> Tensor:
        if device == CPU:
            return self.host
        if len(self._on_devices.get(device, ())) < len(self.host):
            self._on_devices[device] = link_to(device).allocate(len(self.host), self.host.dtype)
        return self._on_devices[device]

    def download(self, device: torch.device, part: slice, dtype: torch.dtype) -> None:
        """Begins to copy a part to the host. Its bounds count values of `dtype`."""
        link_to(device).download(self.host.view(dtype)[part], self.on(device).view(dtype)[part])

    def uploaded(self, device: torch.device, part: slice, dtype: torch.dtype | None = None) -> Tensor:
        host, on_device = (each.view(dtype or each.dtype)[part] for each in (self.host, self.on(device)))
        if device != CPU and not self.is_prefetched:
            link_to(device).upload(on_device, host)
        return on_device


def pin_in_place(memory: Tensor, device: torch.device) -> bool:
    """Returns whether it has worked. Only CUDA and ROCm can do this, and not for a file on disk."""
    module = stream_module(device)
    if not hasattr(module, "cudart"):
        return False
    with module.device(device):
        if int(module.cudart().cudaHostRegister(memory.data_ptr(), memory.nbytes, HOST_REGISTER_PORTABLE)) == 0:
            return True
        # PyTorch reports the driver's last error with the next kernel, which must not be one of the loop.
        with contextlib.suppress(RuntimeError):
            torch.ones(1, device=device)
    return False


def _unpin(memory: Tensor, device: torch.device, readers: Iterable[torch.device], owner: int) -> None:
    # A forked data loader must not call the driver, and a failed device has reported its error already.
    if os.getpid() != owner:
        return
    module = stream_module(device)
    with contextlib.suppress(RuntimeError), module.device(device):
        for each in readers:
            link_to(each).synchronize()
        module.cudart().cudaHostUnregister(memory.data_ptr())
