"""Gives steps a fixed time, so that a budget in bytes per second means the same on any machine."""

import os
import time


class Pace:
    def __init__(self, step_seconds: float) -> None:
        # A simulation has a step time of its own.
        self._seconds = 0 if "MURMUR_SIMULATOR" in os.environ else step_seconds
        self._due = time.monotonic()

    def wait(self) -> None:
        self._due += self._seconds
        time.sleep(max(0.0, self._due - time.monotonic()))
