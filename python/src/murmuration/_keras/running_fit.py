"""Finds the `fit` that calls a callback. Keras shows a callback neither the data, the other callbacks, nor an error."""

from __future__ import annotations

import inspect
import sys
import threading
import traceback
from types import FrameType
from typing import Any

from .._core.membership import Membership

POLL_SECONDS = 0.25
# The stack changes while it is read, so one look may miss the frame.
CONFIRMATIONS = 4


class RunningFit:
    def __init__(self, frame: FrameType) -> None:
        self.epoch_iterator = frame.f_locals["epoch_iterator"]
        self.callbacks: list[Any] = frame.f_locals["callbacks"].callbacks
        self._frame = frame

    @staticmethod
    def find() -> RunningFit | None:
        """Returns None in a `fit` of the user's own."""
        for frame, _ in traceback.walk_stack(inspect.currentframe()):
            found = frame.f_locals.get("epoch_iterator") if frame.f_code.co_name == "fit" else None
            if hasattr(found, "_get_iterator") and hasattr(found, "data_adapter"):
                return RunningFit(frame)
        return None

    def prepend(self, callback: Any) -> None:
        """Makes a callback run before all others, from the next event on."""
        container = self._frame.f_locals["callbacks"]
        container.callbacks = [callback, *container.callbacks]

    def leave_on_exception(self, swarm: Membership) -> None:
        """The process may live on, as in a notebook, and the other peers would wait for it."""
        thread = threading.get_ident()

        def watch() -> None:
            misses = 0
            while not swarm._ended.wait(POLL_SECONDS):
                top = sys._current_frames().get(thread)
                stack = [] if top is None else [frame for frame, _ in traceback.walk_stack(top)]
                misses = 0 if self._frame in stack else misses + 1
                if misses == CONFIRMATIONS:
                    swarm._abandon("fit has raised an exception")

        threading.Thread(target=watch, name="murmuration-fit", daemon=True).start()
