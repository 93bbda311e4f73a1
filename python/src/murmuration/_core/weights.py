"""The seam between the client and a framework. Only these objects know where the weights live."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol, TypedDict

from .control_variates import Variates
from .shared_memory import SharedBuffer

Partition = Mapping[str, int]
"""The range from `low` to `high` of the concatenated trainable tensors."""


class Change(TypedDict):
    """What a stage holds for the weights."""

    partition: Partition | None
    """The range that gets a dense correction."""
    pieces: list[tuple[int, int]]
    """For each tensor that gets received entries, its index and their number."""


Prefetch = Callable[[int, Change], None]
"""Copies a stage's change to the device, for a later `Weights.apply`."""


class Region(Protocol):
    """A sequence of 32-bit words: floats as float32, and integers as int64 in two words. Offsets count words."""

    @property
    def size(self) -> int: ...

    def read(self, offset: int, into: memoryview) -> None: ...

    def write(self, offset: int, words: memoryview) -> None: ...


GradientRows = Sequence[tuple[int, Region]]
"""Some rows of the gradient of each matrix whose steps are orthogonalized, with the index of that tensor."""


class Stage(Protocol):
    """Shared memory for one job of the stream. Once its snapshot has arrived, the stream's thread may use it."""

    @property
    def dense(self) -> SharedBuffer:
        """The snapshot. The peer replaces it with the difference of the next weights from it: the correction."""

    @property
    def halves(self) -> SharedBuffer:
        """The parts of the snapshot that `half_runs` names, in 16 bits. The peer puts the next weights there."""

    @property
    def indices(self) -> SharedBuffer:
        """The indices of received entries within their tensors, as int32."""

    @property
    def values(self) -> SharedBuffer: ...

    @property
    def has_arrived(self) -> bool: ...

    def reserve(self, weights: int, entries: int) -> None: ...

    def wait(self) -> float:
        """Waits for the snapshot, and returns the step size that came with it."""

    def half_runs(self) -> list[tuple[int, int, str]]:
        """Returns the start, the end and the precision of each part of the snapshot that `dense` lacks."""

    def changed_rows(self) -> list[tuple[int, bytearray]]:
        """For each table of which the snapshot holds only some rows, returns its index, and those rows as int32."""

    def clear_other_rows(self) -> None:
        """Zeroes the rows that the snapshot has skipped, so that the correction is dense."""


class Stopwatch(Protocol):
    """Measures for how long the loop is held up."""

    def running(self) -> AbstractContextManager[None]: ...

    def catch_up(self) -> None:
        """Waits until the device has reached the end of the last interval."""

    def take(self) -> float:
        """Returns the seconds of the intervals that have ended since the last call."""


class Site(Protocol):
    """The processes that are one peer. Only the leader has a sidecar."""

    is_distributed: bool
    is_leader: bool

    def lead[T](self, action: Callable[[], T]) -> T:
        """Runs an action on the leader, and gives every rank its result, which must not be None, or its error."""

    def keep_waiting(self) -> None:
        """Keeps the other ranks from timing out during a long action."""


class Weights(Protocol):
    """A model's tensors by name. Only the leader calls the methods before `start`, and all ranks call the rest."""

    framework: str
    is_accelerated: bool

    @property
    def stages(self) -> Sequence[Stage]:
        """One stage, or two on an accelerator."""

    @property
    def stopwatch(self) -> Stopwatch: ...

    @property
    def prefetch(self) -> Prefetch | None:
        """None unless copies block. A change is then added a step after its copy, while the device is still busy."""

    @property
    def variates(self) -> Variates | None:
        """None before `start`, and if the gradients are out of reach."""

    def describe(self, is_end: bool) -> list[dict[str, Any]]:
        """Describes all tensors for `open`, or those that are not trainable for `end`."""

    def changed(self) -> list[str]:
        """Returns the tensors that are not trainable, and are new or have changed since the start."""

    def region(self, names: Sequence[str]) -> Region: ...

    def first_gradient(self) -> Callable[[], list[float]]:
        """Call it for each sync. Begins to read a sample of the gradient if the peers are to compare that.

        The stream's thread may call the result after the next snapshot.
        """

    def gradient_rows(self, stage: int, partition: Partition | None) -> GradientRows:
        """The rows for a partition arrive with the stage's next snapshot. Those for the whole model have arrived."""

    def start(self, order: Sequence[str]) -> None:
        """Concludes the join, and takes the order of the trainable tensors."""

    def refresh(self, keeps_best: bool) -> None:
        """Follows the tensors that the loop has replaced. A best model also has the averages and the local buffers."""

    def checksum(self, name: str) -> int:
        """Returns a checksum of this rank's part of a tensor."""

    def check(self, is_last: bool, waits: bool) -> None:
        """Raises an error if the loop has done what a sync cannot carry. Unless it `waits`, that may come later."""

    def changing(self, is_last: bool) -> AbstractContextManager[None]:
        """Encloses every change of the weights by the swarm."""

    def spread(self, names: Sequence[str]) -> None:
        """Gives each rank's model the trainable tensors and these, after the leader has written their regions."""

    def snapshot(self, stage: int, partition: Partition | None, allows_rows: bool = False) -> bool:
        """Begins to copy a partition to a stage, with the step size. Returns whether that has been measured."""

    def apply(self, stage: int, change: Change) -> None: ...

    def synchronize(self) -> None:
        """Waits until the device has completed the last step."""

    def learning_rate(self, waits: bool) -> float | None:
        """Returns the largest learning rate of the last step, or None if it is not known. It may be on a device."""

    def take_load(self) -> bool:
        """Returns whether the loop has loaded other weights since the last call. Only the leader calls this."""

    def take_step_size(self) -> float | None:
        """Returns the largest step since the last sync, relative to the weights, or None if it is not known."""

    def take_optimizer_kind(self) -> str:
        """Returns `linear` if all steps since the last sync were proportional to the gradient, or else `adaptive`."""

    def clear_momentum(self) -> None: ...
