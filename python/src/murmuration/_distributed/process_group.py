"""A `torch.distributed` backend. Gloo moves the real tensors over loopback, and each operation is reported."""

import functools
import inspect
import itertools
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

import torch
import torch.distributed as dist
from torch._C._distributed_c10d import FileStore, Store
from torch.distributed import distributed_c10d

from . import trace
from .operations import REFUSED, TIMED, refusal
from .work import SimulatedWork

BACKEND = "simulated"

_operations = itertools.count()
_stores = itertools.count()


class SimulatedGroup(dist.ProcessGroup):
    untimed: Any
    """The group that moves the tensors. What is sent through it directly takes no virtual time."""

    def __init__(self, options: Any, _: object) -> None:
        rank, size = options.group_rank, options.group_size
        super().__init__(rank, size)
        self._name = str(options.group_id)
        self.untimed = _gloo_on_loopback(options.store, rank, size, options.timeout)
        trace.record("group", group=self._name, ranks=options.global_ranks_in_group or list(range(size)))

    def getBackendName(self) -> str:
        return BACKEND

    def getGroupName(self) -> str:
        return self._name

    def setGroupName(self, name: str) -> None:
        self._name = name

    def _get_backend(self, device: torch.device) -> Any:
        """PyTorch asks a backend what it supports. Gloo itself would let messages pass unreported."""
        return self

    def _issue(self, method: str, *arguments: Any, **options: Any) -> dist.Work:
        description = TIMED[method](self.size(), *arguments, *options.values())
        real = getattr(self.untimed, method)(*arguments, **options)
        operation, node = next(_operations), torch._C._current_autograd_node()
        hook = None if node is None else id(node)
        trace.record("operation", id=operation, group=self._name, hook=hook, **description)
        result = arguments[0] if arguments and method != "barrier" else []
        return SimulatedWork(real, operation, [result] if isinstance(result, torch.Tensor) else result)


def _timed(method: str) -> Callable[..., dist.Work]:
    return lambda self, *arguments, **options: self._issue(method, *arguments, **options)


def _refused(operation: str, hint: str) -> Callable[..., NoReturn]:
    def refuse(*_: object, **__: object) -> NoReturn:
        raise refusal(operation, hint)

    return refuse


for _method in TIMED:
    setattr(SimulatedGroup, _method, _timed(_method))
for _method, _reason in REFUSED.items():
    setattr(SimulatedGroup, _method, _refused(*_reason))


@functools.cache
def install() -> None:
    """Makes every process group a simulated one, whatever backend and rendezvous the script names."""
    dist.Backend.register_backend(BACKEND, SimulatedGroup, extended_api=True, devices=["cpu", "cuda"])
    create: Any = distributed_c10d._new_process_group_helper

    def create_simulated(*arguments: Any, **options: Any) -> Any:
        given = inspect.signature(create).bind(*arguments, **options).arguments
        return create(**given | {"backend": dist.Backend(BACKEND), "backend_options": None, "device_id": None})

    vars(distributed_c10d).update(_new_process_group_helper=create_simulated, rendezvous=_rendezvous)
    # It would otherwise say that it needs Gloo.
    vars(dist).update(monitored_barrier=_refused(*REFUSED["monitored_barrier"]))


def _rendezvous(_: str, rank: int = -1, size: int = -1, **__: Any) -> Iterator[tuple[Store, int, int]]:
    """The ranks meet in a private file. A `TCPStore` would let other machines and users in."""
    own_rank, own_size = trace.place()
    if rank not in (-1, own_rank) or size not in (-1, own_size):
        problem = f"this process is rank {own_rank} of {own_size}, but the script asks for rank {rank} of {size}"
        raise ValueError(f"{problem}; take both from RANK and WORLD_SIZE, and start no other ranks")
    yield FileStore(str(trace.folder() / f"store-{next(_stores)}"), own_size), own_rank, own_size


def _gloo_on_loopback(store: Store, rank: int, size: int, timeout: Any) -> dist.ProcessGroup:
    gloo: Any = dist.ProcessGroupGloo
    options = gloo._Options()
    options._devices, options._timeout = [gloo.create_device(hostname="127.0.0.1")], timeout
    group, backend = dist.ProcessGroup(store, rank, size), gloo(store, rank, size, options)
    group._set_default_backend(dist.ProcessGroup.BackendType.GLOO)
    for device in ("cpu", "cuda"):
        group._register_backend(torch.device(device), dist.ProcessGroup.BackendType.GLOO, backend)
    return group
