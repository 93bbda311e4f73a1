"""Lets a torch.distributed group act as one peer."""

from __future__ import annotations

import datetime
import functools
import os
import socket
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
from torch import Tensor

from .._core.errors import MurmurationError
from .._core.strategy import has_rival
from .model_tensor import ModelTensor


class _Call(NamedTuple):
    """Makes the other ranks call an announced function."""

    function: int
    arguments: tuple[object, ...]


class Group:
    """The processes that share one peer. The first talks to the swarm. Without a process group, this one is alone."""

    def __init__(self) -> None:
        # The ranks of a rival are peers of their own.
        is_initialized = dist.is_available() and dist.is_initialized() and not has_rival()
        self._use(range(dist.get_world_size()) if is_initialized else range(1), None, None)
        self._announced: list[Callable[..., object]] = []

    @classmethod
    def among(cls, sites: Sequence[Sequence[int]]) -> Group:
        """Divides the ranks into sites, and returns that of this rank. All ranks call this."""
        group = cls()
        group._use(*_own_site(dist.group.WORLD, tuple(map(tuple, sites))))
        return group

    def _use(self, ranks: Sequence[int], on_device: Any, on_host: Any) -> None:
        self.size = len(ranks)
        self.is_distributed = self.size > 1
        self.rank = ranks.index(dist.get_rank()) if self.is_distributed else 0
        self.is_leader = self.rank == 0
        self.process_group = on_device
        """None stands for the default group."""
        self._ranks = ranks
        self._on_host = on_host

    @property
    def _host_group(self) -> Any:
        return self._on_host or host_group(dist.group.WORLD)

    def _group_for(self, values: Tensor) -> Any:
        """A site of GPUs may keep its weights on the host."""
        return self._host_group if values.is_cpu else self.process_group

    def lead[T](self, action: Callable[[], T]) -> T:
        """Runs `action` on rank 0, and gives every rank its result, which must not be None, or its error."""
        if not self.is_distributed:
            return action()
        group = self._host_group
        outcome: list[Any] = [None]
        if self.is_leader:
            try:
                outcome[0] = action()
            except MurmurationError as error:
                outcome[0] = error
            dist.broadcast_object_list(outcome, src=self._ranks[0], group=group)
        while outcome[0] is None:
            dist.broadcast_object_list(outcome, src=self._ranks[0], group=group)
            if isinstance(call := outcome[0], _Call):
                outcome[0] = None
                self._announced[call.function](*call.arguments)
        if isinstance(outcome[0], MurmurationError):
            raise outcome[0]
        result: T = outcome[0]
        return result

    def keep_waiting(self) -> None:
        """Call periodically during a long `action`. It completes the other ranks' collective before that times out."""
        if self.is_distributed:
            dist.broadcast_object_list([None], src=self._ranks[0], group=self._host_group)

    def announced[T](self, function: Callable[..., T]) -> Callable[..., T]:
        """Wraps a collective, so that rank 0 can call it within `lead`. The others get its positional arguments."""
        index = len(self._announced)
        self._announced.append(function)

        def call(*arguments: object, **own: object) -> T:
            if self.is_distributed:
                dist.broadcast_object_list([_Call(index, arguments)], src=self._ranks[0], group=self._host_group)
            return function(*arguments, **own)

        return call

    def all_gather[T](self, value: T) -> list[T]:
        values = [value] * self.size
        if self.is_distributed:
            dist.all_gather_object(values, value, group=self._host_group)
        return values

    def share(self, values: Tensor) -> None:
        """Gives every rank a contiguous tensor of rank 0."""
        if self.is_distributed:
            dist.broadcast(values, src=self._ranks[0], group=self._group_for(values))

    def send(self, values: Tensor, rank: int) -> None:
        dist.send(values, self._ranks[rank], group=self._group_for(values))

    def receive(self, values: Tensor, rank: int) -> None:
        dist.recv(values, self._ranks[rank], group=self._group_for(values))

    def pass_bytes(self, content: bytes, source: int, target: int) -> bytes:
        """Returns the content of rank `source` on rank `target`. Other ranks take no part."""
        if source == target or self.rank not in (source, target):
            return content
        size = torch.tensor(len(content), device="cpu")
        move, other = (self.send, target) if self.rank == source else (self.receive, source)
        move(size, other)
        buffer = bytearray(content if self.rank == source else int(size))
        move(torch.frombuffer(buffer, dtype=torch.uint8), other)
        return bytes(buffer)

    def broadcast(self, tensors: Sequence[ModelTensor]) -> None:
        """Gives every rank the tensors of rank 0."""
        for each in tensors if self.is_distributed else ():
            values = each.data.contiguous()
            self.share(values)
            each.data.copy_(values)


@functools.lru_cache(maxsize=1)
def host_group(world: Any) -> Any:
    """Returns a group for objects. NCCL would send them through the current GPU, and wait for its queue."""
    if "gloo" in dist.get_backend():
        return world
    if sys.platform == "linux":
        _require_reachable_hosts()
    return dist.new_group(backend="gloo", timeout=script_timeout())


@functools.lru_cache(maxsize=1)
def _own_site(world: Any, sites: tuple[tuple[int, ...], ...]) -> tuple[tuple[int, ...], Any, Any]:
    """Returns the ranks of this rank's site, and its groups for the device and for the host."""
    timeout, is_gloo = script_timeout(), "gloo" in dist.get_backend()
    for ranks in sites:
        on_device = dist.new_group(list(ranks), timeout) if len(ranks) > 1 else None
        on_host = on_device if on_device is None or is_gloo else dist.new_group(list(ranks), timeout, "gloo")
        if dist.get_rank() in ranks:
            own = ranks, on_device, on_host
    return own


def script_timeout() -> datetime.timedelta:
    """Returns the timeout that the script has given its process group. A new group does not inherit that."""
    world: Any = dist.group.WORLD
    options = (getattr(world._get_backend(device), "options", None) for device in world._device_types)
    return max((each._timeout for each in options if each is not None), default=dist.constants.default_pg_timeout)


def machine_id() -> str:
    """Identifies this machine. Containers with separate networks count as separate machines."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text() + os.readlink("/proc/self/ns/net")
    except OSError:
        return socket.gethostname()


def _require_reachable_hosts() -> None:
    """Unlike NCCL, Gloo listens at the address of the host name. If that is loopback, other machines would hang."""
    try:
        is_loopback = socket.gethostbyname(socket.gethostname()).startswith("127.")
    except OSError:
        is_loopback = True
    is_hidden = is_loopback and not os.environ.get("GLOO_SOCKET_IFNAME")
    store = dist.distributed_c10d._get_default_store()
    store.set(f"murmuration/host/{dist.get_rank()}", f"{is_hidden:d}{machine_id()}")
    hosts = [store.get(f"murmuration/host/{rank}").decode() for rank in range(dist.get_world_size())]
    if len({each[1:] for each in hosts}) > 1 and any(each[0] == "1" for each in hosts):
        problem = "a host name of this process group resolves to loopback, so its ranks cannot connect with Gloo"
        hint = "set it on every rank to the interface that connects the machines, such as eth0"
        raise MurmurationError("CONFIG_INVALID", f"GLOO_SOCKET_IFNAME: {problem}; {hint}")
