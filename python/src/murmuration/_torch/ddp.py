"""Turns a DistributedDataParallel job into a swarm, by replacing only the all-reduce of its gradients."""

import os
import threading
import weakref
from collections.abc import Callable, Sequence
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer

from .._core.strategy import refuse_rival
from .ddp_checks import refusal, require_separable, wrappers_in, wrappers_of
from .ddp_job import DdpJob
from .group import Group, machine_id
from .join import PathLike, join, optimizers_of
from .privacy import is_private, shared_records_error
from .swarm import Swarm

_jobs: weakref.WeakKeyDictionary[DistributedDataParallel, DdpJob] = weakref.WeakKeyDictionary()
_handles: weakref.WeakKeyDictionary[DistributedDataParallel, Swarm] = weakref.WeakKeyDictionary()


def join_ddp(
    model: nn.Module | Sequence[nn.Module],
    optimizer: Optimizer | Sequence[Optimizer],
    *,
    budget: float | None = None,
    events: PathLike | None = None,
) -> Swarm:
    """Makes the ranks of a DDP job train as a swarm, instead of all-reducing their gradients. Every rank calls this.

    Each machine becomes a peer, whose ranks still all-reduce among themselves. On a single machine, each rank becomes a
    peer. The process group carries the addresses and the key, and otherwise works as before. The learning rate is still
    that for the combined batch of all ranks. Call `finish` on all ranks before the last save, or the job ends with an
    error. It makes their models equal, after which they may train on. The peer leaves when the script drops both the
    model and the result of this function.

    Args:
        model: The model, after it has been wrapped in `DistributedDataParallel` or prepared by Accelerate. Pass
            several models as a list.
        optimizer: The optimizer, or several, of which the last one counts the steps.
        budget: The limit on the average rate of all that a peer uploads, in bytes per second.
        events: The JSON Lines file to append events to, for `murmur report`.

    Raises:
        MurmurationError: If the job needs an all-reduce in every step, or its peers cannot reach each other.
    """
    refuse_rival()
    _require_own_launcher()
    model = model if isinstance(model, nn.Module) else nn.ModuleList(model)
    if not dist.is_available() or not dist.is_initialized() or dist.get_world_size() == 1:
        alone = join(_unwrapped(model, wrappers_in(model)), optimizer, peers=1, budget=budget, events=events)
        return _handle_of(lambda: alone, wrappers_in(model)) if wrappers_in(model) else alone
    optimizers = optimizers_of(optimizer)
    if any(map(is_private, optimizers)):
        raise shared_records_error("join_ddp", "use murmuration.join, with one process or process group per peer")
    wrappers = wrappers_of(model, optimizers)
    machines = Group().all_gather(machine_id())
    is_local = len(set(machines)) == 1
    sites = [[rank] for rank in range(len(machines))] if is_local else _ranks_by_machine(machines)
    for each in wrappers:
        require_separable(each, optimizers, next(ranks for ranks in sites if dist.get_rank() in ranks))
    for each in wrappers:
        _replace_all_reduce(each)
    job = DdpJob(_unwrapped(model, wrappers), optimizers, sites, is_local, {"budget": budget, "events": events})
    _jobs.update(dict.fromkeys(wrappers, job))
    return _handle_of(lambda: job.swarm, wrappers)


class _Handle(Swarm):
    """Stands for the current swarm of a job. Only the script and its DDP wrappers keep it alive."""

    def __init__(self, current: Callable[[], Swarm]) -> None:
        object.__setattr__(self, "current", current)

    def __getattribute__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "current")(), name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(object.__getattribute__(self, "current")(), name, value)


def _handle_of(current: Callable[[], Swarm], wrappers: Sequence[DistributedDataParallel]) -> Swarm:
    owner, process = threading.current_thread(), os.getpid()

    def leave() -> None:
        if not (swarm := current())._has_left:
            swarm._before_exit()
            swarm._abandon("the script has dropped its model")

    def on_dropped() -> None:
        # The garbage collector may run in a worker of a data loader, or in a thread that the departure waits for.
        if os.getpid() != process:
            return
        if threading.current_thread() is owner:
            leave()
        else:
            threading.Thread(target=leave).start()

    handle = _Handle(current)
    weakref.finalize(handle, on_dropped).atexit = False
    _handles.update(dict.fromkeys(wrappers, handle))
    return handle


def _require_own_launcher() -> None:
    hint = "start the script with torchrun, or use murmuration.join without DDP under murmur exec and simulations"
    if "MURMUR_SIMULATOR" in os.environ:
        raise refusal("join_ddp takes its peers from the process group, but this is a simulation", hint)
    if (peers := os.environ.get("MURMUR_PEERS", "1")) != "1":
        problem = f"join_ddp takes its peers from the process group, but MURMUR_PEERS is {peers}, as under murmur exec"
        raise refusal(problem, f"unset it and {hint}")


def _unwrapped(model: nn.Module, wrappers: Sequence[DistributedDataParallel]) -> nn.Module:
    """Returns a module with the tensors of the model and of all wrappers. If possible, it holds no wrapper."""
    model = getattr(model, "_orig_mod", model)
    if isinstance(model, DistributedDataParallel):
        model = model.module
    elif isinstance(model, nn.ModuleList):
        model = nn.ModuleList(_unwrapped(each, []) for each in model)
    inside = set(map(id, model.parameters()))
    others = [each.module for each in wrappers if inside.isdisjoint(map(id, each.parameters()))]
    return nn.ModuleList([model, *others]) if others else model


def _ranks_by_machine(machines: Sequence[str]) -> list[list[int]]:
    return [[rank for rank, each in enumerate(machines) if each == machine] for machine in dict.fromkeys(machines)]


def _replace_all_reduce(ddp: DistributedDataParallel) -> None:
    if ddp in _jobs:
        return
    wrapper: Any = weakref.ref(ddp)

    # DDP compares the annotations with its own types, so they cannot be strings.
    def reduce(_: Any, bucket: dist.GradBucket) -> torch.futures.Future[Tensor]:  # type: ignore[name-defined]
        if wrapper() not in _jobs:
            raise refusal("join_ddp has failed, so this model is not synced", "wrap it again to train with DDP")
        return _jobs[wrapper()].reduce(wrapper(), bucket)

    try:
        ddp.register_comm_hook(None, reduce)
    except RuntimeError as error:
        raise refusal("the model already has a communication hook", "remove that hook") from error
    # Only the Python reducer reads this list, but every copy of the model would pickle it.
    getattr(ddp, "_comm_hooks", []).clear()
    # DDP would otherwise broadcast the buffers over the slow links in every step.
    ddp.broadcast_buffers = False
