"""Syncs one partition of the weights at a time, on a thread that works while the loop takes its next steps."""

import collections
import concurrent.futures
import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypedDict

from .control_variates import BytesRegion
from .errors import MurmurationError
from .sidecar import Sidecar
from .transfer import Collected, Transfer
from .weights import Change, GradientRows, Partition, Prefetch, Stage
from .worker import InlineWorker, Worker

Response = dict[str, Any]
StagedChange = tuple[int, Change]

POLL_SECONDS = 0.001
HEARTBEAT_SECONDS = 1
# With larger partitions, a sidecar that has fallen behind takes too long to answer for the loop to wait.
LARGE_PARTITION = 2**22


class Turn(TypedDict):
    """What all ranks do after a step."""

    responses: list[Response]
    """The sidecar's responses to the syncs that have ended."""
    changes: list[StagedChange]
    """The changes to add to the weights, each with the index of the stage that holds it."""
    stage: int | None
    """The stage of the job to start now, if any."""
    partition: Partition | None
    """The partition of that job, or None if it only collects the received updates."""
    streaming_steps: int
    """The number of steps that the running syncs cover, including the one that starts now."""
    is_busy: bool
    """Whether any job is running."""


@dataclass
class _Job:
    stage: int
    steps: int
    """The steps that it syncs. Zero if it only collects."""
    outcome: concurrent.futures.Future[tuple[dict[str, Any] | None, Change]]
    age: int = 0
    is_prefetched: bool = False


class Stream:
    """Runs the syncs that the sidecar plans, as background jobs. Each job has a stage: a buffer that the sidecar maps.

    Normally the loop itself collects the received updates, just before it adds them to the weights. The background
    thread collects them in advance if there are two stages, as on a GPU, or if a large partition's sync began late.
    """

    def __init__(
        self,
        sidecar: Sidecar,
        transfer: Transfer,
        stages: Sequence[Stage],
        prefetch: Prefetch | None,
        is_simulated: bool,
    ) -> None:
        self._is_simulated = is_simulated
        self._prefetch = prefetch
        self._sidecar = sidecar
        self._transfer = transfer
        self._stages = stages
        self._gradients: dict[int, GradientRows] = {}
        self._is_early = len(stages) > 1
        self._is_late = False
        self._worker = InlineWorker() if is_simulated else Worker()
        self._closed = threading.Event()
        self._jobs: collections.deque[_Job] = collections.deque()
        self._posts: collections.deque[concurrent.futures.Future[Any]] = collections.deque()
        # Room for this many entries in a stage. It doubles whenever some had to wait for the next batch.
        self._entries = 2 * transfer.chunk_entries

    def reserve(self, partition: Partition) -> None:
        size = _size_of(partition)
        self._entries = max(self._entries, size // 8)
        for index, stage in enumerate(self._stages):
            stage.reserve(size, self._entries)
            self._transfer.map(index)

    @property
    def is_full(self) -> bool:
        return len(self._jobs) == len(self._stages)

    def turn(self, plan: Mapping[str, Any], steps: int, unsynced_steps: int) -> Turn:
        """Decides what happens after a step: which results are applied, and which job starts next.

        `steps` have been taken since the last turn, and `unsynced_steps` since the last sync began.
        """
        for job in self._jobs:
            job.age += steps
        plan, responses, changes = self._conclude_jobs(plan)
        stage = self._free_stage()
        partition = None if stage is None else self._due_partition(plan, unsynced_steps)
        is_collection_due = plan["partition"] is not None and unsynced_steps % plan["collectSteps"] == 0
        has_thread_collected = self._is_early or (self._is_late and bool(changes))
        if stage is not None and (partition is not None or is_collection_due) and not has_thread_collected:
            changes.append((stage, self._collect_now(stage)))
        if partition is not None:
            self._is_late = unsynced_steps > plan["steps"] and _size_of(partition) > LARGE_PARTITION
        starts_job = partition is not None or (is_collection_due and self._is_early and not self._jobs)
        return {
            "responses": responses,
            "changes": changes,
            "stage": stage if starts_job else None,
            "partition": partition,
            "streaming_steps": sum(job.steps for job in self._jobs) + (0 if partition is None else unsynced_steps),
            "is_busy": starts_job or bool(self._jobs),
        }

    def prefetch(self) -> None:
        """Copies the changes of the jobs that have ended to the device. The next turn concludes them."""
        for job in self._jobs:
            if self._prefetch is not None and job.outcome.done() and not job.is_prefetched:
                job.is_prefetched = True
                # An error has to be raised by a turn, so that all ranks get it.
                if job.outcome.exception() is None:
                    self._prefetch(job.stage, job.outcome.result()[1])

    def prepare(self, stage: int, partition: Partition | None, gradients: GradientRows) -> None:
        """Makes room in a stage for a job, and takes the gradient rows that will arrive with its snapshot."""
        self._gradients[stage] = gradients
        self._stages[stage].reserve(0 if partition is None else _size_of(partition), self._entries)

    def start_sync(
        self, stage: int, partition: Partition, is_measured: bool, gradient: Callable[[], list[float]], **fields: Any
    ) -> None:
        """Exchanges a stage's snapshot in the background. A later turn has the response."""

        def sync() -> tuple[dict[str, Any], Change]:
            step_size = self._await_snapshot(stage)
            self._transfer.upload_gradients(self._gradients[stage])
            response, collected = self._transfer.exchange(
                stage,
                partition,
                **fields,
                stepSize=step_size if is_measured else None,
                gradient=gradient(),
                collects=self._is_early or self._is_late,
            )
            self._transfer.download_correction(response["variates"])
            return response, {"partition": partition, "pieces": self._pieces_of(stage, collected)}

        self._jobs.append(_Job(stage, fields["steps"], self._worker.submit(sync)))

    def start_collecting(self, stage: int) -> None:
        def collect() -> tuple[None, Change]:
            self._await_snapshot(stage)
            return None, {"partition": None, "pieces": self._collect(stage, is_early=True)}

        self._jobs.append(_Job(stage, 0, self._worker.submit(collect)))

    def post(self, op: str, **fields: Any) -> None:
        """Sends a request whose response is not needed, without waiting for a sync that is running."""
        self.defer(lambda: self._sidecar.request(op, **fields))

    def defer(self, action: Callable[[], object]) -> None:
        """Like `post`, for any use of the peer process."""
        if self._jobs or self._posts:
            self._posts.append(self._worker.submit(action))
        else:
            action()

    def wait_until_idle(self) -> None:
        """Like `drain`, but it also waits for the jobs, which a later turn concludes."""
        for job in self._jobs:
            self._stages[job.stage].wait()
            self._result(job.outcome)
        self.drain()

    def drain(self) -> None:
        """Waits for the posted requests, so that the loop's thread may use the peer process. No job may be running."""
        while self._posts:
            self._result(self._posts.popleft())

    def decline(self) -> list[dict[str, Any]]:
        """Waits for all jobs, and returns their responses. Their changes go back to the peer unused."""
        outcomes = [self._conclude() for _ in range(len(self._jobs))]
        self.drain()
        for index, _, change in outcomes:
            stage = self._stages[index]
            if (partition := change["partition"]) is not None:
                stage.clear_other_rows()
                correction = BytesRegion(stage.dense.memory.words(_size_of(partition)))
                self._transfer.upload("declined", correction, partition["low"])
            self._transfer.decline(stage, change["pieces"])
        return [response for _, response, _ in outcomes if response is not None]

    def close(self, timeout: float) -> None:
        self._worker.close(timeout)
        self._closed.set()

    def _conclude_jobs(self, plan: Mapping[str, Any]) -> tuple[Mapping[str, Any], list[Response], list[StagedChange]]:
        """Returns the latest plan, and the results of the jobs that have ended. It waits for a job that is overdue."""
        while self._posts and self._posts[0].done():
            self._posts.popleft().result()
        responses, changes = [], []
        while self._jobs and (self._is_ready(self._jobs[0]) or self._is_overdue(self._jobs[0], plan)):
            stage, response, change = self._conclude()
            changes.append((stage, change))
            if response is not None:
                responses.append(response)
                plan = response["next"]
        return plan, responses, changes

    def _free_stage(self) -> int | None:
        used = {job.stage for job in self._jobs}
        return next((stage for stage in range(len(self._stages)) if stage not in used), None)

    def _due_partition(self, plan: Mapping[str, Any], unsynced_steps: int) -> Partition | None:
        """Returns the first planned partition that no job is syncing, once the planned steps have been taken."""
        running = sum(job.steps > 0 for job in self._jobs)
        waiting = [plan["partition"], *plan["later"]][running:]
        return waiting[0] if waiting and unsynced_steps >= plan["steps"] else None

    def _collect_now(self, stage: int) -> Change:
        """Fetches the received updates on the loop's own thread."""
        self._stages[stage].reserve(0, self._entries)
        self.drain()
        return {"partition": None, "pieces": self._collect(stage, is_early=False)}

    def _is_ready(self, job: _Job) -> bool:
        return job.outcome.done() if self._prefetch is None else job.is_prefetched

    def _is_overdue(self, job: _Job, plan: Mapping[str, Any]) -> bool:
        return plan["partition"] is None or job.age >= int(plan["patience"])

    def _conclude(self) -> tuple[int, dict[str, Any] | None, Change]:
        job = self._jobs.popleft()
        # This raises the error of a device that has failed, for which the thread would wait forever.
        self._stages[job.stage].wait()
        return job.stage, *self._result(job.outcome)

    def _result[T](self, outcome: concurrent.futures.Future[T]) -> T:
        while concurrent.futures.wait([outcome], HEARTBEAT_SECONDS).not_done:
            self._sidecar.heartbeat()
        return outcome.result()

    def _await_snapshot(self, stage: int) -> float:
        while not self._is_simulated and not self._stages[stage].has_arrived:
            if self._closed.wait(POLL_SECONDS):
                raise MurmurationError("PEER_FAILED", "the device did not deliver the weights")
        return self._stages[stage].wait()

    def _collect(self, index: int, is_early: bool) -> list[tuple[int, int]]:
        return self._pieces_of(index, self._transfer.collect(index, is_early))

    def _pieces_of(self, index: int, collected: Collected) -> list[tuple[int, int]]:
        pieces, is_complete = collected
        if not is_complete:
            self._entries = max(self._entries, 2 * self._stages[index].values.size)
        return pieces


def _size_of(partition: Partition) -> int:
    return partition["high"] - partition["low"]
