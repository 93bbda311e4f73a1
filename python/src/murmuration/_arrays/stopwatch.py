"""Measures for how long the loop is held up."""

import contextlib
import time
from collections.abc import Callable, Iterator


class Stopwatch:
    """Implements the core's `Stopwatch`."""

    def __init__(self, wait_for_step: Callable[[], None]) -> None:
        self._wait_for_step = wait_for_step
        self._seconds = 0.0

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        # JAX queues only a few kernels, so those of a sync would wait for the step, whose time is no pause.
        self._wait_for_step()
        began = time.perf_counter()
        yield
        self._seconds += time.perf_counter() - began

    def catch_up(self) -> None:
        pass

    def take(self) -> float:
        seconds, self._seconds = self._seconds, 0.0
        return seconds
