"""The handle that `join` returns."""

from __future__ import annotations

import contextlib
import datetime
import os
import threading
import warnings
from collections.abc import Callable, Iterable, Iterator, Sequence
from types import TracebackType
from typing import Any, SupportsFloat, TypedDict, TypeVar, overload

from torch import nn
from torch.optim import Optimizer
from torch.utils.data import DataLoader, Dataset

from . import _departures, _live_swarms, _model_file
from ._arguments import checked, score_batches
from ._departures import Departure
from ._device import Stopwatch
from ._errors import MurmurationError
from ._group import Group
from ._interrupts import deferred_interrupt
from ._logging import warn
from ._loss_probe import LossProbe
from ._momentum import clear_momentum
from ._overwrite_check import OverwriteCheck
from ._peer import BestModel, Peer
from ._private_noise import PrivateNoise, shared_noise_error
from ._schedule import Schedule
from ._split import split
from ._staging import Stage
from ._step_counter import StepCounter
from ._stream import Turn
from ._tracked_model import TrackedModel
from ._uncounted_steps import watch_for_uncounted_steps
from ._weight_copies import WeightCopies

T = TypeVar("T")

# A loop that checks `done` only once per epoch is still reminded, but one that checks it every few steps is not.
STEPS_AFTER_DONE = 100


class Summary(TypedDict):
    """What a peer reports when it has finished."""

    fingerprint: str
    """A hash of the shared weights, equal on all peers that have applied the same updates."""
    replica_fingerprint: str
    """A hash of the weights that this peer holds. It equals `fingerprint` unless the peer has compressed them."""
    complete: bool
    """Whether all running peers were in reach and share one model. If not, a warning gives the reason."""
    steps: int
    """The number of optimizer steps that this process has taken."""
    syncs: int
    bytes_sent: int
    bytes_received: int
    blocked_seconds: float
    """The total time for which syncs held up the loop. On a GPU, it is measured in the device's queue."""
    unpublished: float
    """The fraction of this replica's change since the start that the final model lacks. Above 0.15, it warns."""
    warnings: list[str]
    """The codes of the warnings that the peer has given, such as `SAME_BATCHES`."""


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
    done: bool
    """Whether the swarm has taken its `max_steps`, or any peer has called `stop`. End the loop once it is true."""
    is_main: bool
    """True in the one process that should save: on shard 0, or after `finish` on the lowest shard that finished."""

    def __init__(
        self,
        model: nn.Module,
        optimizers: Sequence[Optimizer],
        options: dict[str, Any],
        broadcast_buffers: bool,
        probe: LossProbe | None,
    ) -> None:
        self._probe = probe
        self._module = model
        self._grids: dict[str, Any] = {}
        self._model = TrackedModel(model, optimizers, broadcast_buffers)
        self._copies = WeightCopies(self._model, optimizers)
        self._overwrites = OverwriteCheck(self._model)
        self._noise = PrivateNoise(optimizers)
        self._counter = StepCounter(self._model, optimizers, self._after_optimizer, self._count)
        self._schedule = Schedule(options.get("maxSteps"))
        self._group = Group()
        # An accelerator works behind the host, so the next sync begins before the last has ended.
        self._stages = [Stage(self._model.trainable) for _ in range(1 + self._model.is_accelerated)]
        self._stopwatch = Stopwatch(self._model.device)
        self._peer: Peer | None = None
        self._summary: Summary | None = None
        self.peers = 1
        self._unsynced_steps = 0
        self._steps_after_done = 0
        # The steps of the streamed syncs whose responses have not been read.
        self._streaming_steps = 0
        self._has_jobs = self._is_busy = self._is_stop_pending = False
        self._departure: Departure | None = None
        # The score of the best checkpoint of all peers, if they have offered any.
        self._best_loss: float | None = None
        self._ended = threading.Event()
        # Runs when the peer has left. The callbacks release their output folders with it.
        self._cleanup = contextlib.ExitStack()
        _live_swarms.replace(self, self._model, options)
        with self._requesting(), self._overwrites.syncing(), self._copies.following():
            joined = self._lead(lambda peer: peer.join(options, broadcast_buffers, self._group.is_distributed))
            self._group.broadcast(list(self._model.tensors.values()))
        self.shard, self.peers, self.steps = joined["shard"], joined["peers"], joined["step"]
        self.addresses, self.done = joined["addresses"], joined["done"]
        self.is_main = self.shard == 0 and self._group.is_leader
        self._weight_names: list[str] = joined["weights"]
        self._next_sync: dict[str, Any] = joined["next"]
        self._schedule.synced(joined["progress"])
        self._schedule.advance(self.steps, 0)
        self._counter.start()
        if self._group.is_leader:
            watch_for_uncounted_steps(self._model, lambda: self.steps, self._ended)

    @property
    def progress(self) -> int:
        """With `max_steps`, the steps per peer that the swarm has taken, which schedules follow. Otherwise `steps`."""
        return self._schedule.progress

    @overload
    def split(self, data: DataLoader[T], seed: int = 0) -> DataLoader[T]: ...
    @overload
    def split(self, data: Dataset[T] | Iterable[T], seed: int = 0) -> Any: ...
    def split(self, data: Any, seed: int = 0) -> Any:
        """Returns this peer's share of data that all peers have. Each iteration over it is an epoch, with a new share.

        Args:
            data: A `DataLoader`, a map-style or iterable dataset, a sequence, or any other iterable. A loader keeps its
                settings and shuffles only if it did before. Other data is shuffled if it can be indexed.
            seed: The seed of the shuffle, which must be the same on all peers.
        """
        return split(data, self.shard, self.peers, checked("seed", seed))

    def step(self) -> None:
        """Counts a step of a loop that changes the weights without `optimizer.step()`, such as a CUDA graph's replay.

        From the first call on, optimizer steps no longer count, so a loop with both counts each step once.
        """
        self._require_member()
        is_counted = self._counter.has_counted and not self._counter.is_manual
        self._counter.is_manual = True
        if not is_counted:
            self._count(1)

    def log(self, /, **values: SupportsFloat) -> None:
        """Records scores for the events, the metrics and the report. Anything but a finite number is skipped."""
        if self._has_left:
            warnings.warn("swarm.log has no effect after the peer has finished or left", stacklevel=2)
            return
        if self._peer is None:
            return
        batches = list(score_batches(values))
        with deferred_interrupt(), self._requesting():
            for scores in batches:
                self._peer.stream.post("log", steps=self._unsynced_steps, values=scores)

    def stop(self) -> None:
        """Ends the run for all peers: `done` becomes true here at once, and on the others at their next sync."""
        self.done = self._is_stop_pending = True
        # A signal handler may call this in the middle of a sync, which then sends the request when it ends.
        if not self._is_busy and not self._ended.is_set():
            with self._requesting():
                pass

    def finish(self, timeout: float | datetime.timedelta | None = None) -> Summary:
        """Waits until all peers have finished, and overwrites the model with the final one, which is equal on all.

        A peer with `sparsity` or `bits` gets its compressed replica of that model, and keeps its own buffers.

        Args:
            timeout: Seconds to wait. After that, the peer leaves, the model stays as it is, and `complete` is false.
        """
        summary = self._finish(None if timeout is None else checked("timeout", timeout))
        self._leave("the run has finished")
        return summary

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes the model to a `.mur` file without loss, for `load`. After `finish`, a compressed replica is small.

        In a process group, only rank 0 writes.
        """
        if self._group.is_leader:
            _model_file.save(self._module, path, self._summary["fingerprint"] if self._summary else "", self._grids)

    def leave(self) -> None:
        """Leaves the swarm without waiting for the others, which keep training. The model stays as it is."""
        self._leave("the script called leave")
        assert self._departure is not None
        self._departure.is_acknowledged = True

    def __enter__(self) -> Swarm:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if kind is None and not self._has_left:
            self.finish()
        elif error is not None:
            self._leave_after(error, is_acknowledged=True)

    @property
    def _has_left(self) -> bool:
        return self._departure is not None

    def _leave(self, reason: str, is_acknowledged: bool = True) -> None:
        if self._departure is not None:
            return
        self._departure = Departure(reason, is_acknowledged)
        if self._summary is None and self._counter.has_started:
            _departures.watch((each.tensor for each in self._model.trainable), self._departure)
        try:
            self._end_training()
            if self._peer is not None:
                self._peer.close(reason)
        finally:
            self._cleanup.close()
            _live_swarms.unregister(self)

    def _leave_after(self, error: BaseException, is_acknowledged: bool) -> None:
        message = str(error).partition("\n")[0]
        self._leave(f"of {type(error).__name__}" + (f" ({message})" if message else ""), is_acknowledged)

    def _after_optimizer(self, optimizer: Optimizer) -> None:
        self._copies.watch(optimizer)
        if self.peers > 1 and self._noise.is_shared(optimizer):
            with self._requesting():
                raise shared_noise_error()

    @deferred_interrupt()
    def _count(self, steps: int) -> None:
        self.steps += steps
        self._unsynced_steps += steps
        with self._requesting():
            plan = self._next_sync
            is_due = self._unsynced_steps >= plan["steps"]
            collects = plan["partition"] is not None and self._unsynced_steps % plan["collectSteps"] == 0
            if is_due or collects or self._has_jobs or self._unsynced_steps == steps:
                self._model.refresh(is_last=False)
                self._overwrites.check(waits=is_due and plan["partition"] is None)
            if self._has_jobs or (plan["partition"] is not None and (is_due or collects)):
                self._stream(steps)
            if self._next_sync["partition"] is None and self._unsynced_steps >= self._next_sync["steps"]:
                self._sync()
        self._schedule.advance(self.steps, self._unsynced_steps + self._streaming_steps)
        self.done = self.done or self._schedule.is_complete
        self._steps_after_done += self.done
        if self._steps_after_done == STEPS_AFTER_DONE:
            warn("the run is over, and the other peers are waiting for this one; end the loop once swarm.done is true")

    def _sync(self) -> None:
        steps, kind, step_size = self._unsynced_steps, self._counter.take_kind(), self._read_step_size()
        with self._overwrites.syncing(), self._copies.following():
            response = self._lead(lambda peer: peer.sync(steps, self._next_sync["waits"], kind, step_size))
            self._group.broadcast(self._model.trainable)
        self._conclude_sync(response)
        self._unsynced_steps = 0

    def _stream(self, steps: int) -> None:
        """Adds what the stream has brought to the weights, and gives it the next partition if it is ready for one."""

        def take_turn(peer: Peer) -> Turn:
            if peer.stream.is_full:
                self._stopwatch.catch_up()
            return peer.stream.turn(self._next_sync, steps, self._unsynced_steps)

        with self._stopwatch.running():
            turn = self._lead(take_turn)
            stage, partition = turn["stage"], turn["partition"]
            self._apply(turn)
            step_size = None if partition is None else self._counter.step_size.take()
            if self._peer is not None and stage is not None:
                self._peer.snapshot(stage, partition, step_size)
        self._streaming_steps, self._has_jobs = turn["streaming_steps"], turn["is_busy"]
        if partition is not None:
            synced, kind, blocked = self._unsynced_steps, self._counter.take_kind(), self._stopwatch.take()
            self._unsynced_steps = 0
            if self._peer is not None and stage is not None:
                self._peer.start_sync(stage, partition, synced, kind, step_size is not None, blocked)
        elif self._peer is not None and stage is not None:
            self._peer.stream.start_collecting(stage)

    def _apply(self, turn: Turn) -> None:
        for response in turn["responses"]:
            self._conclude_sync(response)
        if turn["changes"]:
            weights = self._model.named(self._weight_names)
            with self._overwrites.syncing(), self._copies.following():
                for stage, change in turn["changes"]:
                    self._stages[stage].apply(weights, change, self._group.is_leader, self._group.share)

    def _read_step_size(self) -> float | None:
        step_size = self._counter.step_size.take()
        return None if step_size is None else float(step_size)

    def _conclude_sync(self, response: dict[str, Any]) -> None:
        if response["discarded"]:
            clear_momentum(self._copies.optimizers)
        self._next_sync = response["next"]
        self._schedule.synced(response["progress"])
        self.done = self.done or response["done"]

    def _finish(self, timeout: float | None, best: BestModel | None = None) -> Summary:
        """Like `finish`, but the peer still accepts scores until it leaves."""
        if self._summary is not None:
            return self._summary
        with self._requesting():
            self._end_training()
            # The loop may have loaded its final weights, which the stream must not change.
            for response in self._lead(lambda peer: peer.stream.decline()):
                self._conclude_sync(response)
            self._model.refresh(is_last=True)
            self._overwrites.check(waits=True)
            self._stopwatch.catch_up()
            steps, step_size, blocked = self._unsynced_steps, self._read_step_size(), self._stopwatch.take()
            with self._copies.averaged(), self._copies.following():
                result = self._lead(lambda peer: peer.finish(steps, timeout, step_size, blocked, best))
                self._group.broadcast([*self._model.trainable, *self._model.named(result["buffers"])])
        self._unsynced_steps = 0
        self.is_main = result["isMain"] and self._group.is_leader
        summary, self._grids = result["summary"], result["grids"]
        self._best_loss = result["bestLoss"]
        self._summary = Summary(
            fingerprint=summary["fingerprint"],
            replica_fingerprint=summary["replicaFingerprint"],
            complete=summary["complete"],
            steps=summary["steps"],
            syncs=summary["syncs"],
            bytes_sent=summary["bytesSent"],
            bytes_received=summary["bytesReceived"],
            blocked_seconds=summary["blockedSeconds"],
            unpublished=summary["unpublished"],
            warnings=summary["warnings"],
        )
        return self._summary

    def _end_training(self) -> None:
        self._counter.stop()
        self._schedule.release()
        self._ended.set()

    def _require_member(self) -> None:
        if self._departure is not None:
            raise self._departure.error()

    @contextlib.contextmanager
    def _requesting(self) -> Iterator[None]:
        """Encloses every use of the peer process. Any exception makes the peer leave."""
        self._require_member()
        self._is_busy = True
        try:
            yield
            if self._is_stop_pending and self._peer is not None:
                self._is_stop_pending = False
                self._peer.stream.post("stop")
        except BaseException as error:
            # A script that catches an exception of its own, such as Ctrl-C, does not expect the peer to have left.
            self._leave_after(error, is_acknowledged=isinstance(error, MurmurationError))
            raise
        finally:
            self._is_busy = False

    def _lead(self, action: Callable[[Peer], T]) -> T:
        """Runs an action on the group's peer, and returns its result on every rank."""

        def on_leader() -> T:
            peer = self._peer = self._peer or Peer(self._model, self._stages, self._probe)
            with peer.sidecar.beating(self._group.keep_waiting):
                return action(peer)

        return self._group.lead(on_leader)
