"""A training loop's membership in a swarm, whatever its framework."""

import contextlib
import datetime
import os
import sys
import threading
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import TracebackType
from typing import Any, Self, SupportsFloat, TypedDict

from . import exit_status, live_swarms
from .arguments import checked, score_batches
from .data_record import DataRecord, Sketch
from .departure import Departure
from .errors import MurmurationError
from .evaluation import Evaluation, Pooled, Scores, checked_scores
from .interrupts import deferred_interrupt
from .logging import warn
from .loss_probe import LossProbe
from .peer import BestModel
from .results import ResultLog
from .schedule import Schedule
from .state_file import StateFile
from .strategy import refuse_rival
from .syncs import Syncs
from .weights import Site, Weights

# A loop that checks `done` only once per epoch is still reminded, but one that checks it every few steps is not.
STEPS_AFTER_DONE = 100
UNFINISHED = (
    "the script ended without swarm.finish(), so any model that it has saved is this peer's own replica; call "
    "swarm.finish() before the last save, or swarm.leave() if the replica is enough"
)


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
    """The fraction of this replica's change since the start that the final model lacks. Above 0.01, it warns."""
    warnings: list[str]
    """The codes of the warnings that the peer has given, such as `LINK_TOO_SLOW`."""


class Membership:
    """What the `Swarm` of every framework has."""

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

    # What the user can do if the gradients get no control variates.
    _correction_hint: str

    # A subclass calls `_join` once, and `_count` after each step.
    def __init__(self, weights: Weights, site: Site, probe: LossProbe | None, options: Mapping[str, Any]) -> None:
        refuse_rival()
        self.peers = 1
        self._site = site
        self._syncs = Syncs(weights, site, probe, self._on_response)
        self._schedule = Schedule(options.get("maxSteps"))
        self._keep_best: str | None = options.get("keepBest")
        self._evaluation = Evaluation(weights, self._syncs, self._schedule, self._keep_best)
        self._summary: Summary | None = None
        # What `finish` raises. A trainer that finishes earlier can still save its model.
        self._error: MurmurationError | None = None
        # Whether the loop draws its samples from data that all peers have, so that a missing peer takes none with it.
        self._shares_data = self._samples_at_random = self._has_reported_sharing = False
        self._grids: dict[str, Any] = {}
        self._results: ResultLog | None = None
        self._compresses = bool(options.get("sparsity") or options.get("bits"))
        self._warnings: list[str] = []
        self._leaving = threading.RLock()
        self._steps_after_done = 0
        self._is_busy = self._is_stop_pending = False
        self._departure: Departure | None = None
        # The score of the best checkpoint of all peers, if they have offered any.
        self._best_loss: float | None = None
        self._ended = threading.Event()
        # Runs when the peer has left. The callbacks release their output folders with it.
        self._cleanup = contextlib.ExitStack()
        self._cleanup.callback(self._evaluation.release_signals)
        self._is_untrusted = probe is not None
        self._state: dict[str, Any] | None = None
        # Only the leader has these, if there is a state folder.
        self._state_files: list[StateFile] = []
        self._data_record: DataRecord | None = None

    @property
    def progress(self) -> int:
        """With `max_steps`, the steps per peer that the swarm has taken, which schedules follow.

        Otherwise `steps`, without those that a loader has added for the share of a lost peer.
        """
        return self._schedule.progress

    def log(self, /, **values: SupportsFloat) -> None:
        """Records scores for the events, the metrics and the report. Anything but a finite number is skipped.

        After `finish`, they count as those of this peer's final model.
        """
        if self._has_left and self._summary is None:
            warnings.warn("swarm.log has no effect after the peer has left", stacklevel=2)
        if self._results is not None:
            for scores in score_batches(values):
                self._results.append(scores)
        if self._has_left or self._syncs.peer is None:
            return
        batches = list(score_batches(values))
        with deferred_interrupt(), self._requesting():
            for scores in batches:
                self._syncs.peer.stream.post("log", steps=self._syncs.unsynced_steps, values=scores)

    def evaluate(
        self,
        function: Callable[[], Mapping[str, SupportsFloat]],
        weight: float = 1,
        timeout: float | datetime.timedelta | None = None,
    ) -> Scores:
        """Runs a function on the same shared weights on all peers, and returns the weighted means of its scores.

        This peer's replica is restored afterward, even if the function raises an exception. After SIGTERM, it no longer
        waits for the other peers, and all scores are NaN.

        Args:
            function: Returns the model's scores on this peer's data. In a process group, those of rank 0 count.
            weight: The number of this peer's validation samples. With 0, the function is not called.
            timeout: Seconds to wait for the other peers, and again for their scores. Defaults to the time since the
                last evaluation, and at least to 30.
        """
        weight, seconds = checked("weight", weight), None if timeout is None else checked("timeout", timeout)
        limit = sys.float_info.max if seconds is None and timeout is not None else seconds
        return self._evaluate(function, weight, limit).scores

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

        Raises:
            MurmurationError: With the code `SWARM_INCOMPLETE`, if this peer was cut off, a site with its own data
                was missing, or the peers' buffers differ. The model can still be saved.
        """
        summary = self._finish(None if timeout is None else checked("timeout", timeout))
        self._leave("the run has finished")
        if self._error is not None:
            raise self._error
        return summary

    def leave(self) -> None:
        """Leaves the swarm without waiting for the others, which keep training. The model stays as it is.

        Raises ``SAVE_FAILED`` if the last checkpoint cannot be written.
        """
        self._leave("the script called leave")
        assert self._departure is not None
        self._departure.is_acknowledged = True
        self._raise_if_unsaved()

    def __enter__(self) -> Self:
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

    def _leave(self, reason: str, is_acknowledged: bool = True, is_exiting: bool = False) -> None:
        # Whoever joins again must wait until another thread's departure has released the port.
        with self._leaving:
            if self._departure is not None:
                if is_acknowledged:
                    live_swarms.unregister(self)
                return
            self._departure = Departure(reason, is_acknowledged)
            try:
                # In the middle of a sync or an evaluation, the model is not the loop's own.
                if not (self._is_busy or self._ended.is_set() or self._evaluation.is_open):
                    self._save_state(self._state_files, is_last=True)
                self._end_training()
                if self._syncs.peer is not None:
                    self._syncs.peer.close(reason)
                # An error from `finish` would keep the script from saving its model.
                if self._summary is not None:
                    self._fail_process_if_unsaved()
            finally:
                self._cleanup.close()
                # If a signal handler exits in the middle of a sync, the script has still neither finished nor left.
                if is_acknowledged or not is_exiting:
                    live_swarms.unregister(self)

    def _abandon(self, reason: str) -> None:
        """Leaves outside of any call of the script, so a failed last checkpoint has to fail the process instead."""
        with self._leaving:
            if self._has_left:
                return
            self._leave(reason)
            self._fail_process_if_unsaved()

    def _fail_process_if_unsaved(self) -> None:
        failure = None if self._syncs.peer is None else self._syncs.peer.sidecar.save_failure
        if failure is not None and self._state is not None:
            exit_status.record(self._state["folder"], failure)

    def _save_state(self, files: Iterable[StateFile], is_last: bool = False) -> None:
        problems = [problem for each in files if (problem := each.save()) is not None]
        if not problems:
            return
        self._warn("STATE_UNUSABLE", problems[0])
        if is_last and self._syncs.peer is not None:
            self._syncs.peer.sidecar.save_failure = MurmurationError("SAVE_FAILED", problems[0])

    def _open_data_record(self, state: Mapping[str, Any], options: Mapping[str, Any], ranks: int = 1) -> None:
        self._data_record = DataRecord(state, ranks, has_own_checkpoint=options.get("step", 0) > 0)

    def _record_data(self, source: object, samples: int, sketch: Callable[[], Sketch | None] = lambda: None) -> None:
        """Call it with data that is being split. Raises an error if the state folder holds a run on other data."""
        if self._data_record is None or samples == 0 or self._ended.is_set():
            return
        with self._requesting():
            self._data_record.add(source, samples, sketch)
        self._keep(self._data_record.file)

    def _record_stream(self, sketch: Sketch) -> None:
        """Like `_record_data`, once the loop has read the first samples of a stream."""
        if self._data_record is not None:
            with self._requesting():
                self._data_record.add_stream(sketch)
            self._keep(self._data_record.file)

    def _keep(self, file: StateFile) -> None:
        if file not in self._state_files:
            self._state_files.append(file)

    def _before_exit(self) -> None:
        """Runs if the script ends without an error while this peer is still a member."""
        if self.peers == 1 or self._summary is not None or not self._site.is_leader:
            return
        if self._syncs.data.steps > 0:
            exit_status.record("join", MurmurationError("CONFIG_INVALID", f"join: {UNFINISHED}"))
        else:
            warn(UNFINISHED)

    def _warn(self, code: str, message: str) -> None:
        """Gives a warning that only the client can know about. Between syncs, the peer adds it to its events too."""
        peer = self._syncs.peer
        if peer is None or self._is_busy or self._has_left or self._summary is not None:
            (self._warnings if self._summary is None else self._summary["warnings"]).append(code)
            warn(message)
        else:
            with self._requesting():
                peer.stream.post("warn", code=code, message=message)

    def _after_saving(self, path: str | os.PathLike[str]) -> None:
        if self._results is not None:
            self._results.append({}, os.path.getsize(path))
        elif self._compresses and self._summary is None and self._site.is_leader:
            warn(f"{path} holds the weights that are being trained; save after finish to get the compressed replica")

    def _leave_after(self, error: BaseException, is_acknowledged: bool) -> None:
        message = str(error).partition("\n")[0]
        reason = f"of {type(error).__name__}" + (f" ({message})" if message else "")
        self._leave(reason, is_acknowledged, isinstance(error, SystemExit))
        if isinstance(error, SystemExit) and not error.code:
            self._raise_if_unsaved()

    def _raise_if_unsaved(self) -> None:
        peer = self._syncs.peer
        if peer is not None and peer.sidecar.save_failure is not None and self._summary is None:
            raise peer.sidecar.save_failure

    def _join(self, parameters: Iterable[object], options: dict[str, Any], broadcast_buffers: bool) -> None:
        live_swarms.replace(self, parameters, options)
        with self._requesting():
            joined = self._syncs.join(options, broadcast_buffers)
        self.shard, self.peers, self.steps = joined["shard"], joined["peers"], joined["step"]
        self._share: tuple[int, int] = (joined["share"]["index"], joined["share"]["count"])
        self._state = joined["state"]
        if self._state is not None:
            exit_status.forget(self._state["folder"])
        self._earlier_steps: int = joined["earlierSteps"]
        self.addresses, self.done = joined["addresses"], joined["done"]
        self.is_main = self.shard == 0 and self._site.is_leader
        self._schedule.synced(joined["progress"])
        self._schedule.advance(self.steps - self._syncs.data.further_steps, 0)

    def _deal_data(self) -> tuple[int, int]:
        """Records that all peers have the data. Returns this peer's index among those present, and their number."""
        self._shares_data = True
        return self._share

    @deferred_interrupt()
    def _count(self, steps: int) -> None:
        self.steps += steps
        with self._requesting():
            if self._evaluation.is_open:
                raise MurmurationError("CONFIG_INVALID", "evaluate: the function took a step; train outside of it")
            if self._shares_data and not self._has_reported_sharing and self._syncs.peer is not None:
                self._has_reported_sharing = True
                self._syncs.peer.stream.post("observe", observation="shared-data")
            for _ in range(steps):
                self._syncs.data.after_step()
            self._syncs.advance(steps)
        own_steps = self.steps - self._syncs.data.further_steps
        self._schedule.advance(own_steps, self._syncs.unsynced_steps + self._syncs.streaming_steps)
        self.done = self.done or self._schedule.is_complete
        self._save_state([each for each in self._state_files if each.count(steps)])
        self._steps_after_done += self.done
        if self._steps_after_done == STEPS_AFTER_DONE:
            warn("the run is over, and the other peers are waiting for this one; end the loop once swarm.done is true")

    @deferred_interrupt()
    def _flush(self) -> None:
        """Call it where a trainer can resume, so that the peer's state includes the steps up to there."""
        if not self._ended.is_set():
            with self._requesting():
                self._syncs.flush()

    def _evaluate(self, function: Callable[[], object], weight: float, timeout: float | None = None) -> Pooled:
        own: dict[str, float] = {}
        try:
            if self._begin_evaluation(timeout) and weight > 0:
                own = checked_scores(function())
        except (SystemExit, KeyboardInterrupt):
            self._evaluation.interrupt()
            raise
        finally:
            if self._evaluation.is_open and not self._has_left:
                self._end_evaluation()
                pooled = self._pool(own, weight)
        self._require_member()
        return pooled

    @deferred_interrupt()
    def _begin_evaluation(self, timeout: float | None = None) -> bool:
        """Call `_pool` once afterward, and `_end_evaluation` before the next step. A trainer saves in between."""
        with self._requesting():
            return self._evaluation.begin(timeout)

    @deferred_interrupt()
    def _pool(self, scores: Mapping[str, Any], weight: float) -> Pooled:
        with self._requesting():
            pooled = self._evaluation.pool(scores, weight)
        self.done = self.done or self._schedule.is_complete
        return pooled

    def _end_evaluation(self) -> None:
        if self._evaluation.is_open and not self._has_left:
            with deferred_interrupt(), self._requesting():
                self._evaluation.end()

    def _on_response(self, response: dict[str, Any]) -> None:
        self._schedule.synced(response["progress"])
        self.done = self.done or response["done"]
        if response["isUncorrected"] and "GRADIENTS_UNCORRECTED" not in self._warnings:
            untrusted = "mix the data, because untrusted peers have no control variates"
            hint = untrusted if self._is_untrusted else self._correction_hint
            self._warn("GRADIENTS_UNCORRECTED", f"the data of the peers differs, which slows training; {hint}")

    def _finish(self, timeout: float | None, best: BestModel | None = None) -> Summary:
        """Like `finish`, but the peer still accepts scores until it leaves."""
        if self._summary is not None:
            return self._summary
        with self._requesting():
            self._evaluation.end()
            self._end_training()
            result = self._syncs.finish(timeout, best, self._shares_data or self._samples_at_random)
        self._save_state(self._state_files, is_last=True)
        self.is_main = result["isMain"] and self._site.is_leader
        summary, self._grids = result["summary"], result["grids"]
        self._best_loss = result["bestLoss"]
        if (error := result["incomplete"]) is not None:
            self._error = MurmurationError(error["failure"]["code"], error["message"])
        if result["results"] is not None and self._site.is_leader:
            self._results = ResultLog(**result["results"])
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
            warnings=[*self._warnings, *summary["warnings"]],
        )
        return self._summary

    def _end_training(self) -> None:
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
            if self._is_stop_pending and self._syncs.peer is not None:
                self._is_stop_pending = False
                self._syncs.peer.stream.post("stop")
        except BaseException as error:
            # A script that catches an exception of its own, such as Ctrl-C, does not expect the peer to have left.
            self._leave_after(error, is_acknowledged=isinstance(error, MurmurationError))
            raise
        finally:
            self._is_busy = False
