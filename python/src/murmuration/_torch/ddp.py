"""Turns a DistributedDataParallel job into a swarm, by replacing only the all-reduce of its gradients."""

import os
import secrets
import socket
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer

from .._core.arguments import options_of
from .._core.errors import MurmurationError
from .._core.logging import info
from .._core.weights import Region
from .group import Group, host_group, machine_id
from .join import PathLike, join, optimizers_of
from .rate_scale import RateScale
from .swarm import Swarm

# The distance from the shared model is estimated from every this many weights.
SAMPLE_STRIDE = 101


def join_ddp(
    model: nn.Module,
    optimizer: Optimizer | Sequence[Optimizer],
    *,
    budget: float | None = None,
    events: PathLike | None = None,
) -> Swarm:
    """Makes the ranks of a DDP job train as a swarm, instead of all-reducing their gradients. Every rank calls this.

    Each machine becomes a peer, whose ranks still all-reduce among themselves. On a single machine, each rank becomes a
    peer. The process group carries the addresses and the key, and otherwise works as before. The learning rate is still
    that for the combined batch of all ranks. Calling `finish` on all ranks makes their models equal.

    Args:
        model: The model, after it has been wrapped in `DistributedDataParallel` or prepared by Accelerate.
        optimizer: The optimizer, or several, of which the last one counts the steps.
        budget: The limit on the average rate of all that a peer uploads, in bytes per second.
        events: The JSON Lines file to append events to, for `murmur report`.

    Raises:
        MurmurationError: If the job needs an all-reduce in every step, or its peers cannot reach each other.
    """
    if "MURMUR_SIMULATOR" in os.environ or os.environ.get("MURMUR_PEERS", "1") != "1":
        hint = "start the script with torchrun, or use murmuration.join without DDP under murmur exec and simulations"
        raise _refusal("join_ddp takes its peers from the process group, but murmur has started this script", hint)
    if not dist.is_available() or not dist.is_initialized() or dist.get_world_size() == 1:
        return join(model, optimizer, peers=1, budget=budget, events=events)
    ddp, optimizers = _ddp_in(model), optimizers_of(optimizer)
    machines = Group().all_gather(machine_id())
    is_local = len(set(machines)) == 1
    sites = [[rank] for rank in range(len(machines))] if is_local else _ranks_by_machine(machines)
    shard = next(index for index, ranks in enumerate(sites) if dist.get_rank() in ranks)
    _require_separable(ddp, optimizers, sites[shard])
    group = Group.among(sites)
    scale = RateScale(ddp, optimizers, group)
    _replace_all_reduce(ddp, group, scale)
    port, key = _draw_port_and_key()
    host = "127.0.0.1" if is_local else "0.0.0.0"
    first = [f"{each}:{port}" for each in ([host] if is_local else _hosts_of_rank_0())]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "key").write_text(key)
        place = {"listen": f"{host}:{port}"} if shard == 0 else {"listen": f"{host}:0", "join": first}
        options = options_of(
            peers=len(sites), shard=shard, key=Path(folder, "key"), budget=budget, events=events, **place
        )
        swarm = _DdpSwarm(ddp.module, optimizers, options, True, None, None, group)
    swarm.remember_start()
    scale.start(swarm)
    return swarm


class _DdpSwarm(Swarm):
    """A DDP script has no reason to call `finish`, so ending without it is no mistake."""

    def remember_start(self) -> None:
        self._start = self._sample_replica() if self.is_main else None

    def _before_exit(self) -> None:
        if self._start is None or self._syncs.peer is None:
            return
        shared = _Sample(self._syncs.peer.trainable().size)
        self._syncs.peer.read_shared(shared)
        distance = (self._sample_replica() - shared.values).norm() / (shared.values - self._start).norm()
        if distance.isfinite():
            info(
                f"the replica of rank 0 differs from the shared model by {distance:.1%} of that model's change in this "
                "run; to save the shared model itself, call finish on the result of join_ddp first, on all ranks"
            )

    def _sample_replica(self) -> Tensor:
        assert self._syncs.peer is not None
        region = self._syncs.peer.trainable()
        sample, chunk = _Sample(region.size), memoryview(bytearray(4 * min(region.size, 2**20)))
        for offset in range(0, region.size, 2**20):
            words = chunk[: 4 * (region.size - offset)]
            region.read(offset, words)
            sample.write(offset, words)
        return sample.values


class _Sample(Region):
    """Keeps a fraction of the weights that are written to it."""

    def __init__(self, size: int) -> None:
        self._size = size
        self.values = torch.zeros(-(-size // SAMPLE_STRIDE), dtype=torch.float32, device="cpu")

    @property
    def size(self) -> int:
        return self._size

    def read(self, offset: int, into: memoryview) -> None:
        raise NotImplementedError

    def write(self, offset: int, words: memoryview) -> None:
        kept = torch.frombuffer(words, dtype=torch.float32)[-offset % SAMPLE_STRIDE :: SAMPLE_STRIDE]
        first = -(-offset // SAMPLE_STRIDE)
        self.values[first : first + len(kept)] = kept


def _ddp_in(model: nn.Module) -> DistributedDataParallel:
    ddp = getattr(model, "_orig_mod", model)
    if not isinstance(ddp, DistributedDataParallel):
        hint = "wrap it first, or use murmuration.join for a sharded model"
        raise _refusal(f"model is a {type(ddp).__name__}, not a DistributedDataParallel", hint)
    return ddp


def _ranks_by_machine(machines: Sequence[str]) -> list[list[int]]:
    return [[rank for rank, each in enumerate(machines) if each == machine] for machine in dict.fromkeys(machines)]


def _require_separable(ddp: DistributedDataParallel, optimizers: Sequence[Optimizer], own_ranks: Sequence[int]) -> None:
    if dist.get_world_size(ddp.process_group) != dist.get_world_size():
        raise _refusal("DDP runs on only some of the ranks", "use murmuration.join, with one process group per peer")
    if any(type(each).__name__ in ("ZeroRedundancyOptimizer", "PostLocalSGDOptimizer") for each in optimizers):
        raise _refusal("the optimizer exchanges all weights between the ranks", "use the optimizer that it wraps")
    for name, module in ddp.module.named_modules():
        if isinstance(module, nn.SyncBatchNorm):
            ranks = dist.get_process_group_ranks(module.process_group or dist.group.WORLD)
            if not set(ranks) <= set(own_ranks):
                hint = "use plain batch norm, or give convert_sync_batchnorm a process group with one machine's ranks"
                raise _refusal(
                    f"{name} is a SyncBatchNorm, which would all-reduce between the peers in every step", hint
                )


def _replace_all_reduce(ddp: DistributedDataParallel, group: Group, scale: RateScale) -> None:
    # DDP compares the annotations with its own types, so this module cannot postpone their evaluation.
    def reduce_within_site(_: Any, bucket: dist.GradBucket) -> torch.futures.Future[Tensor]:  # type: ignore[name-defined]
        gradients: Tensor = bucket.buffer()

        def record(done: torch.futures.Future[Any]) -> Tensor:
            done.wait()
            scale.record_gradients(bucket.index(), gradients)
            return gradients

        if bucket.is_last():
            scale.record_loss()
        reduced: torch.futures.Future[Any] = torch.futures.Future()
        if group.is_distributed:
            reduced = dist.all_reduce(gradients.div_(group.size), group=group.process_group, async_op=True).get_future()
        else:
            reduced.set_result(None)
        return reduced.then(record)

    try:
        ddp.register_comm_hook(None, reduce_within_site)
    except RuntimeError as error:
        raise _refusal("the model already has a communication hook", "remove that hook") from error
    # DDP would otherwise broadcast the buffers over the slow links in every step.
    ddp.broadcast_buffers = False


def _draw_port_and_key() -> tuple[int, str]:
    with socket.create_server(("", 0)) as free:
        drawn = [(free.getsockname()[1], secrets.token_hex(32))]
    dist.broadcast_object_list(drawn, src=0, group=host_group(dist.group.WORLD))
    return drawn[0]


def _hosts_of_rank_0() -> list[str]:
    """Returns the names under which the other machines may know the first. A peer tries all of them."""
    store = dist.distributed_c10d._get_default_store()
    while hasattr(store, "underlying_store"):
        store = store.underlying_store
    names = [getattr(store, "host", None), os.environ.get("MASTER_ADDR"), Group().all_gather(socket.gethostname())[0]]
    return [f"[{name}]" if ":" in name else name for name in dict.fromkeys(names) if name]


def _refusal(problem: str, hint: str) -> MurmurationError:
    return MurmurationError("CONFIG_INVALID", f"{problem}; {hint}")
