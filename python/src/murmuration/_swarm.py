"""`join`, and the handle that it returns."""

from __future__ import annotations

import os
import warnings
from collections.abc import Callable, Sequence
from types import TracebackType
from typing import Any, SupportsFloat, TypedDict

import torch
from torch import nn
from torch.optim import Optimizer
from torch.optim.lr_scheduler import LRScheduler

from ._arguments import options_of, score_batches
from ._errors import MurmurationError
from ._group import Group
from ._model import ModelTensor, tensors_of
from ._peer import Peer
from ._scheduler import advance

Addresses = str | Sequence[str]
PathLike = str | os.PathLike[str]


class Summary(TypedDict):
    """What a peer reports when it has finished."""

    fingerprint: str
    """A hash of the trainable weights, equal on all peers that hold the same weights."""
    complete: bool
    """Whether all running peers were in reach and hold the same model. If not, a warning gives the reason."""
    steps: int
    """The number of optimizer steps that this process has taken."""
    syncs: int
    bytes_sent: int
    bytes_received: int
    blocked_seconds: float
    """The total time for which syncs blocked the loop."""


def join(
    model: nn.Module,
    optimizer: Optimizer | Sequence[Optimizer],
    peers: int | None = None,
    listen: Addresses | None = None,
    join: Addresses = (),
    key: PathLike | None = None,
    state: PathLike | None = None,
    budget: float | None = None,
    *,
    scheduler: LRScheduler | None = None,
    invite: PathLike | None = None,
    relay: Addresses | None = None,
    shard: int | None = None,
    announce: Addresses | None = None,
    allow: PathLike | None = None,
    events: PathLike | None = None,
    metrics: int | None = None,
) -> Swarm:
    """Joins a swarm, waits for the other peers, and overwrites the model with the swarm's weights.

    From then on, `optimizer.step()` syncs with the swarm every few steps. An omitted argument comes from the variable
    `MURMUR_<ARGUMENT>`, which `murmur exec` sets, or else from the ranks of torchrun, Slurm or MPI. Inside a
    `torch.distributed` group, every rank must call this function, and the group is one peer.

    Args:
        model: The model. Move it to its device and freeze layers first.
        optimizer: The optimizer, or several. A step of the last one counts as a step of the loop.
        peers: The number of peers to wait for, and of data shards. Defaults to that of the swarm, or to 1.
        listen: Where to listen, as `host:port` or a multiaddr. The first peer defaults to port 4001.
        join: The addresses of any other peers in the run.
        key: A key file, which every peer must have. Defaults to the key in the variable `MURMUR_KEY`.
        state: The folder for the peer's identity, checkpoints and events, from which it resumes after a crash.
        budget: The limit on the average upload rate, in bytes per second.
        scheduler: A scheduler that steps once per optimizer step. If this peer joins late, it is advanced to the swarm.
        invite: The string that `murmur invite` printed, or a file with it. It supplies the addresses, key and `peers`.
        relay: The addresses of relays, for peers that cannot reach each other. They require a key.
        shard: This peer's data shard, counted from 0. By default, the peers agree on one each.
        announce: The addresses that other peers should dial, if they differ from `listen`.
        allow: A file that lists the allowed peer IDs, one per line.
        events: The JSON Lines file to append events to, for `murmur report`. Defaults to `events.jsonl` in `state`.
        metrics: The port on which to serve Prometheus metrics and `murmur watch`.

    Raises:
        MurmurationError: If the model is not supported, or the peer cannot start or join.
        TypeError: If an argument has the wrong type.
    """
    options = options_of(
        peers=peers,
        shard=shard,
        listen=listen,
        announce=announce,
        join=join,
        relay=relay,
        invite=invite,
        key=key,
        allow=allow,
        state=state,
        budget=budget,
        events=events,
        metrics=metrics,
    )
    if not isinstance(model, nn.Module):
        raise TypeError(f"model must be a torch.nn.Module, but got {type(model).__name__}")
    optimizers = list(optimizer) if isinstance(optimizer, Sequence) else [optimizer]
    swarm = Swarm(model, [_unwrap(each) for each in optimizers], options)
    if scheduler is not None:
        advance(scheduler, swarm.steps)
    return swarm


class Swarm:
    """A training loop's membership in a swarm. Leaving its `with` block calls `finish`, or `leave` on an exception."""

    shard: int
    """The data shard that this peer should train on, counted from 0."""
    peers: int
    """The number of data shards."""
    steps: int
    """The number of optimizer steps so far. A peer that joins late or restarts begins at the swarm's count."""
    addresses: list[str]
    """The multiaddrs that other peers can pass as `join`."""

    def __init__(self, model: nn.Module, optimizers: Sequence[Optimizer], options: dict[str, Any]) -> None:
        self._tensors = tensors_of(model, optimizers)
        self._trainable = [each for each in self._tensors if each.role == "trainable"]
        self._frozen = [each for each in self._tensors if each.role == "frozen" and each.tensor.grad is None]
        self._group = Group()
        self._summary: Summary | None = None
        self._has_left = False
        self._unsynced_steps = 0
        self._hook = optimizers[-1].register_step_post_hook(lambda *_: self._after_step())
        self._peer: Peer | None = None
        is_linear = all(isinstance(each, (torch.optim.SGD, torch.optim.ASGD)) for each in optimizers)
        kind = "linear" if is_linear else "adaptive"
        joined = self._call(lambda peer: peer.join(options, kind, self._group.is_distributed), self._tensors)
        self.shard, self.peers, self.steps = joined["shard"], joined["peers"], joined["step"]
        self.addresses = joined["addresses"]
        self._next_sync: dict[str, Any] = joined["next"]

    def log(self, /, **values: SupportsFloat) -> None:
        """Records scores for the events, the metrics and the report. Anything but a finite number is skipped."""
        if self._has_left:
            warnings.warn("swarm.log has no effect after the peer has finished or left", stacklevel=2)
            return
        if self._peer is None:
            return
        batches = list(score_batches(values))
        try:
            for scores in batches:
                self._peer.sidecar.request("log", steps=self._unsynced_steps, values=scores)
        except BaseException:
            self.leave()
            raise

    def finish(self) -> Summary:
        """Waits until all peers have finished, and overwrites the model with the final one, which is equal on all."""
        if self._summary is None:
            changed = [each for each in self._tensors if each.role != "frozen"]
            result = self._call(lambda peer: peer.finish(self._unsynced_steps), changed)
            self.leave()
            self._summary = Summary(
                fingerprint=result["fingerprint"],
                complete=result["complete"],
                steps=result["steps"],
                syncs=result["syncs"],
                bytes_sent=result["bytesSent"],
                bytes_received=result["bytesReceived"],
                blocked_seconds=result["blockedSeconds"],
            )
        return self._summary

    def leave(self) -> None:
        """Leaves the swarm without waiting for the others, which keep training. The model stays as it is."""
        self._has_left = True
        self._hook.remove()
        if self._peer is not None:
            self._peer.sidecar.close()

    def __enter__(self) -> Swarm:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if kind is None and not self._has_left:
            self.finish()
        else:
            self.leave()

    def _after_step(self) -> None:
        self.steps += 1
        self._unsynced_steps += 1
        if self._unsynced_steps < self._next_sync["steps"]:
            return
        self._require_frozen()
        waits = self._next_sync["waits"]
        self._next_sync = self._call(lambda peer: peer.sync(self._unsynced_steps, waits), self._trainable)["next"]
        self._unsynced_steps = 0

    def _call(self, action: Callable[[Peer], dict[str, Any]], changed: Sequence[ModelTensor]) -> dict[str, Any]:
        """Runs a request on the group's peer. Any exception, even Ctrl-C, makes the peer leave."""
        if self._has_left:
            raise MurmurationError("CONFIG_INVALID", "swarm: this peer has left the swarm; join again to continue")

        def on_leader() -> dict[str, Any]:
            self._peer = self._peer or Peer(self._tensors)
            return action(self._peer)

        try:
            return self._group.lead(on_leader, changed)
        except BaseException:
            self.leave()
            raise

    def _require_frozen(self) -> None:
        for each in self._frozen:
            if each.tensor.grad is not None:
                self.leave()
                raise MurmurationError(
                    "CONFIG_INVALID",
                    f"model: {each.name} was frozen when this peer joined, but is being trained now; "
                    "finish and join again after unfreezing layers",
                )


def _unwrap(optimizer: Optimizer) -> Optimizer:
    """Accelerate and Lightning wrap an optimizer in a class that does not run step hooks."""
    inner = getattr(optimizer, "optimizer", None)
    if isinstance(inner, Optimizer):
        return _unwrap(inner)
    if not isinstance(optimizer, Optimizer):
        raise TypeError(f"optimizer must be a torch.optim.Optimizer, but got {type(optimizer).__name__}")
    return optimizer
