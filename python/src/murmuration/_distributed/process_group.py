"""A `torch.distributed` backend. It moves the real tensors, and reports each operation."""

import functools
import inspect
import itertools
from collections.abc import Callable, Iterator
from typing import Any, ClassVar, NoReturn

import torch
import torch.distributed as dist
from torch.distributed import FileStore, Store, distributed_c10d  # type: ignore[attr-defined]

from . import trace
from .mailbox import Mailbox
from .operations import REFUSED, TIMED, refusal
from .untimed_group import UntimedGroup
from .work import SimulatedWork

BACKEND = "simulated"

_operations = itertools.count()
_stores = itertools.count()


class SimulatedGroup(dist.ProcessGroup):
    _mailbox: ClassVar[Mailbox | None] = None
    """All groups share it. The first one has all ranks."""

    untimed: UntimedGroup
    """The group that moves the tensors. What is sent through it directly takes no virtual time."""

    def __init__(self, options: Any, _: object) -> None:
        rank, size = options.group_rank, options.group_size
        super().__init__(rank, size)
        self._name = str(options.group_id)
        ranks = options.global_ranks_in_group or list(range(size))
        SimulatedGroup._mailbox = SimulatedGroup._mailbox or Mailbox(options.store)
        self.untimed = UntimedGroup(SimulatedGroup._mailbox, self._name, ranks, rank)
        trace.record("group", group=self._name, ranks=ranks)

    def getBackendName(self) -> str:
        return BACKEND

    def getGroupName(self) -> str:
        return self._name

    def setGroupName(self, name: str) -> None:
        self._name = name

    def _get_backend(self, device: torch.device) -> Any:
        """PyTorch asks a backend what it supports."""
        return self

    def _issue(self, method: str, *arguments: Any, **options: Any) -> dist.Work:
        description = TIMED[method](self.size(), *arguments, *options.values())
        wait = self.untimed.start(method, *arguments, *options.values())
        operation, node = next(_operations), torch._C._current_autograd_node()
        hook = None if node is None else id(node)
        trace.record("operation", id=operation, group=self._name, hook=hook, **description)
        result = arguments[0] if arguments and method != "barrier" else []
        return SimulatedWork(wait, operation, [result] if isinstance(result, torch.Tensor) else result)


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
