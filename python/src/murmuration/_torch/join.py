from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any, Literal, cast

import torch
from torch import nn
from torch.optim import Optimizer
from torch.optim.lr_scheduler import LRScheduler

from .._core.arguments import checked, peer_options
from .._core.logging import info
from .._core.loss_probe import LossProbe, Untrusted
from .._core.seeds import own_seed
from .._core.share import length_of
from .._core.strategy import has_rival
from .atomic_save import make_saves_atomic
from .averages import MovingAverage
from .data.sampler import seed_host_generators
from .data.split import inner_loader, is_split_by_hand, split_loader
from .group import Group
from .model import evaluating, is_optimizer
from .schedule_check import ScheduleCheck
from .schedulers import follow, schedulers_of
from .sharding import zero
from .swarm import Swarm

if TYPE_CHECKING:
    from .._distributed.rival_swarm import RivalSwarm

Addresses = str | Sequence[str]
PathLike = str | os.PathLike[str]


def join(
    model: nn.Module,
    optimizer: Optimizer | Sequence[Optimizer] | None = None,
    peers: int | None = None,
    listen: Addresses | None = None,
    join: Addresses = (),
    key: PathLike | None = None,
    state: PathLike | None = None,
    budget: float | None = None,
    *,
    name: str | None = None,
    step: int | None = None,
    max_steps: int | None = None,
    batch_size: int | None = None,
    loader: Iterable[Any] | None = None,
    seed: int | None = None,
    scheduler: LRScheduler | Sequence[LRScheduler] | None = None,
    ema: Any = None,
    broadcast_buffers: bool = True,
    invite: PathLike | None = None,
    relay: Addresses | None = None,
    shard: int | None = None,
    announce: Addresses | None = None,
    allow: PathLike | None = None,
    events: PathLike | None = None,
    metrics: int | str | None = None,
    keep_best: str | None = None,
    greater_is_better: bool | None = None,
    untrusted: Untrusted | None = None,
    sparsity: float | Literal["2:4"] | None = None,
    bits: int | None = None,
    group_size: int | None = None,
    pruner: str | None = None,
    quantizer: str | None = None,
    include: str | Sequence[str] | None = None,
    exclude: str | Sequence[str] | None = None,
) -> Swarm:
    """Joins a swarm, waits for the other peers, and overwrites the model with the swarm's weights.

    From then on, `optimizer.step()` also exchanges updates with the swarm. If `name`, `peers`, `shard`, `budget`,
    `metrics`, an address or a file is omitted, it comes from the variable `MURMUR_<ARGUMENT>`, which `murmur exec`
    sets, or else from the ranks of torchrun, Slurm or MPI. Inside a `torch.distributed` group, every rank must call
    this function, and the group is one peer; `join_ddp` makes it several. An earlier peer of this process with the
    same model, address or state folder leaves first.

    Args:
        model: The model, or a DeepSpeed engine. Move it to its device, shard it and freeze layers first.
        optimizer: The optimizer, or several, of which the last one counts the steps. If it is omitted or replaced, the
            one that updates the model counts. A loop without `optimizer.step()` calls `Swarm.step` instead.
        peers: The number of peers to wait for, and of data shards. Defaults to that of the swarm, or to 1.
        listen: Where to listen, as `host:port` or a multiaddr. The first peer defaults to port 4001.
        join: The addresses of any other peers in the run, or "lan" to find them on the local network.
        key: A key file, which every peer must have. Defaults to the key in `MURMUR_KEY`, or else the user's key.
        state: The folder for the peer's identity, checkpoints and events, from which it resumes after a crash.
        budget: The limit on the average rate of all that this peer uploads, in bytes per second.
        name: The name of the run. Peers with different names refuse each other.
        step: The step of the checkpoint that the script has loaded. The weights of the peer with the highest one win.
        max_steps: Gives the swarm the work of this many steps per peer, as under DDP. Fast peers do more of it. Loop
            until `Swarm.done`, and all peers end together.
        batch_size: The samples in one optimizer step, over all accumulated batches and ranks. If peers differ in it,
            pass it on all of them, so that every sample counts alike.
        loader: A data loader to split in place, as `Swarm.split` would, or a wrapper around one, such as a prefetcher.
        seed: Reseeds PyTorch, NumPy and `random` differently on each peer, for a loop that draws its batches at random.
            Without it, such a loop gets its own numbers from its second step on.
        scheduler: A scheduler that steps once per optimizer step, or several. With `max_steps`, it follows
            `Swarm.progress`. Otherwise it is advanced to the swarm if this peer joins late.
        ema: A moving average of the weights, which then ends equal on all peers: a copy of the model, such as an
            `AveragedModel`, an `EMAModel` of diffusers, or a list of tensors.
        broadcast_buffers: Whether all peers end with the buffers of one of them, such as batch norm statistics.
        invite: The string that `murmur invite` printed, or a file with it. It supplies the addresses, key and `peers`.
        relay: The addresses or `wss://` URLs of relays, for peers that cannot reach each other.
        shard: This peer's data shard, counted from 0. By default, the peers agree on one each.
        announce: The addresses that other peers should dial, if they differ from `listen`.
        allow: A file that lists the allowed peer IDs, one per line.
        events: The JSON Lines file to append events to, for `murmur report`. Defaults to `events.jsonl` in `state`.
        metrics: Where to serve Prometheus metrics and `murmur watch`: a port for this machine only, or "host:port".
        keep_best: The name of a score of `Swarm.evaluate`. `finish` then ends with the model that was best in it.
        greater_is_better: Required with `keep_best`, unless that names a standard metric, such as "loss" or "accuracy".
        untrusted: Set this on every peer if some may be malicious: a pair of batches and a function that returns the
            loss on one. Peers whose updates raise that loss are expelled by majority.
        sparsity: Prunes this peer's replica gradually to this fraction of zeros, or to "2:4". It needs `max_steps`.
        bits: Quantizes this peer's replica to 2 to 8 bits per weight. It needs `max_steps`.
        group_size: The number of weights that share a scale. Defaults to 128, or to all weights of an output if 128
            does not divide them.
        pruner: How the sparsity is divided among the tensors. Defaults to "layer-adaptive".
        quantizer: Defaults to "integer" with a `group_size` or at least 4 bits, and otherwise to "k-means".
        include: Parameters to compress besides the weights of larger linear layers and convolutions. In a name, `*`
            matches any text.
        exclude: Parameters to leave uncompressed.

    Raises:
        MurmurationError: If the model is not supported, or the peer cannot start or join.
        TypeError: If an argument has the wrong type.
    """
    options = peer_options(locals())
    if not isinstance(model, nn.Module):
        raise TypeError(f"model must be a torch.nn.Module, but got {type(model).__name__}")
    if loader is not None and inner_loader(loader) is None:
        hint = "pass the DataLoader that it wraps, before iterating over it, or use swarm.split for a dataset"
        raise TypeError(f"loader must be a DataLoader, but got {type(loader).__name__}; {hint}")
    loader = inner_loader(loader)
    seed = None if seed is None else checked("seed", seed)
    probe = None if untrusted is None else LossProbe(untrusted, lambda: evaluating(model))
    average = None if ema is None else MovingAverage(ema, model)
    options["untrusted"] = probe is not None
    partitioned = zero.optimizer_of(model)
    optimizers = optimizers_of(optimizer) if partitioned is None else [partitioned]
    schedulers = list(scheduler) if isinstance(scheduler, Sequence) else [scheduler]
    if has_rival():
        return _join_rival(model, optimizers, options, bool(broadcast_buffers), schedulers, loader, seed)
    group = Group()
    is_ddp_job = group.is_distributed and group.is_leader and isinstance(model, nn.parallel.DistributedDataParallel)
    one_peer = f"the {group.size} ranks of this process group are one peer, and all-reduce their gradients as usual"
    hint = "to train without the all-reduce, call murmuration.join_ddp(model, optimizer) instead of join"
    if is_ddp_job:
        info(f"{one_peer}; {hint}")
    swarm = Swarm(model, optimizers, options, bool(broadcast_buffers), probe, average, group)
    if is_ddp_job and swarm.peers == 1:
        swarm._warn("GROUP_ALONE", f"this process group is the only peer, so nothing is exchanged; {hint}")
    if swarm.peers > 1:
        make_saves_atomic()
    # The checkpoint restores such a scheduler. Advancing it once per step would run it far past its end.
    if max_steps is not None or swarm._loop_state is None or not swarm._loop_state.has_epoch_scheduler:
        for each in schedulers:
            follow(swarm._schedule, each)
    if loader is not None:
        if not is_split_by_hand(loader):
            swarm._refuse_shared_records("loader", "omit loader")
            swarm._shares_data = True
        swarm._record(loader)
        swarm._schedule_check = _split_with_schedule(swarm, loader, seed, optimizers, schedulers)
        swarm._check_data(loader, loader)
        swarm._track(loader)
    if seed is not None:
        swarm._samples_at_random = loader is None and not swarm._privacy.is_active
        _reseed(own_seed(seed, swarm.shard, group.rank, swarm.steps))
        swarm._privacy.reseed()
    elif loader is None:
        swarm._watch_draws()
    return swarm


def _join_rival(
    model: nn.Module,
    optimizers: Sequence[Optimizer],
    options: dict[str, Any],
    broadcast_buffers: bool,
    schedulers: Sequence[object],
    loader: Iterable[Any] | None,
    seed: int | None,
) -> Swarm:
    """Gives a rival the same data, schedule and seeds as the sidecar."""
    from .._distributed.rival_swarm import RivalSwarm

    swarm = RivalSwarm(model, optimizers, options, broadcast_buffers)
    make_saves_atomic()
    for each in schedulers:
        follow(swarm._schedule, each)
    if loader is not None:
        swarm._schedule_check = _split_with_schedule(swarm, loader, seed, optimizers, schedulers)
    if seed is not None:
        _reseed(own_seed(seed, swarm.shard, 0, swarm.steps))
    return cast(Swarm, swarm)


def _split_with_schedule(
    swarm: Swarm | RivalSwarm,
    loader: Iterable[Any],
    seed: int | None,
    optimizers: Sequence[Optimizer],
    schedulers: Sequence[object],
) -> ScheduleCheck | None:
    """Splits a loader in place. If that shortens the run, it returns what fits the schedule to it."""
    batches = length_of(loader)
    split_loader(loader, *swarm._share, seed or 0, swarm.peers > 1)
    if not 0 < length_of(loader) < batches or swarm._schedule.max_steps is not None:
        return None
    found = schedulers_of(optimizers) if schedulers == [None] else schedulers
    return ScheduleCheck(found, batches, length_of(loader), swarm.progress, swarm._warn)


def _reseed(seed: int) -> None:
    seed_host_generators(seed)
    torch.manual_seed(seed)


def optimizers_of(given: Optimizer | Sequence[Optimizer] | None) -> list[Optimizer]:
    return [_unwrap(each) for each in (given if isinstance(given, Sequence) else [] if given is None else [given])]


def _unwrap(optimizer: Optimizer) -> Optimizer:
    """Accelerate and Lightning wrap an optimizer in a class that does not run step hooks."""
    inner = getattr(optimizer, "optimizer", None)
    if isinstance(inner, Optimizer) and not getattr(optimizer.step, "hooked", False):
        return _unwrap(inner)
    if not is_optimizer(optimizer):
        raise TypeError(f"optimizer must be a torch.optim.Optimizer, but got {type(optimizer).__name__}")
    return optimizer
