"""Samples the weights around each step, to measure its size and to detect a loop that overwrites the synced weights."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from .._core.samples import MEASURED_TENSORS, MEASURED_VALUES, MIN_WEIGHT_SCALE, RUN_VALUES, measured_positions, spread
from .._core.undone_syncs import UndoneSyncs
from .backend import Floats, Pending
from .tensor import SharedTensor


@dataclass(frozen=True)
class _Step:
    before_sync: Pending
    start: Pending
    end: Pending

    def size(self) -> float:
        start = self.start()
        weights = np.maximum(np.linalg.norm(start, axis=1), MIN_WEIGHT_SCALE * MEASURED_VALUES**0.5)
        # The peer finds weights that are not finite by itself, and names their tensor.
        with np.errstate(all="ignore"):
            return float(np.nan_to_num(np.linalg.norm(self.end() - start, axis=1) / weights).max())


class StepMonitor:
    """It reads a step's samples only after the next one, so that a step without a sync does not wait."""

    def __init__(self, trainable: Sequence[SharedTensor], hint: str) -> None:
        """`hint` is appended to the error that is raised if the loop overwrites the synced weights."""
        tensors = [each for each in trainable if each.size > 0]
        # A bias hardly reacts to the scale of the inputs, and a rare row of an embedding takes rare, large steps.
        layers = [each for each in tensors if each.output_axis is not None]
        chosen = spread(layers or [each for each in tensors if len(each.shape) > 1] or tensors, MEASURED_TENSORS)
        self._positions = {each: np.array(measured_positions(each.size), np.int32) for each in chosen}
        self._undone = UndoneSyncs(hint)
        self._before_sync = self._start = self._sample()
        self._latest: _Step | None = None
        self._is_latest_taken = True
        self._largest = 0.0

    def after_sync(self) -> None:
        self._start = self._sample()

    def after_step(self) -> None:
        """Raises an error if the loop keeps going on from the weights that it had before a sync."""
        step = _Step(self._before_sync, self._start, self._sample())
        self._before_sync = self._start = step.end
        earlier, self._latest = self._latest, step
        if earlier is not None:
            size = earlier.size()
            self._largest = 0.0 if self._is_latest_taken else max(self._largest, size)
        self._is_latest_taken = False
        # The first step must not be published if it has undone the join.
        self._check(earlier or step)

    def wait(self) -> None:
        """Waits until the device has taken the latest step."""
        if self._latest is not None:
            self._latest.end()

    def take(self) -> Callable[[], float] | None:
        """Returns what waits for the largest step since the last call, relative to the weights, if there was one."""
        step, largest = self._latest, self._largest
        if step is None or self._is_latest_taken:
            return None
        self._is_latest_taken = True
        return lambda: max(largest, step.size())

    def _check(self, step: _Step) -> None:
        before, start, end = (each()[:, ::RUN_VALUES] for each in (step.before_sync, step.start, step.end))
        with np.errstate(all="ignore"):
            moved, distance = start - before, np.linalg.norm(end - before)
        if np.isfinite(distance):
            self._undone.check(float(distance), float(np.linalg.norm(moved)), int(np.count_nonzero(moved)))

    def _sample(self) -> Pending:
        parts = [each.take(positions) for each, positions in self._positions.items()]

        def stacked() -> Floats:
            return np.stack([part() for part in parts])

        return stacked
