"""The part of a checkpoint that only the client can read, in a file beside the peer's own."""

import contextlib
import contextvars
import os
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, BinaryIO

from .errors import MurmurationError

# As for the peer's checkpoints. The loop waits while the file is written, so that may take only 1/20 of the time.
INTERVAL_SECONDS = 15
MIN_INTERVAL_RATIO = 20
# The file is first written after this many steps, which show how the loop draws its batches.
FIRST_STEPS = 3

trainer_plan: contextvars.ContextVar[Mapping[str, Any] | None] = contextvars.ContextVar("trainer_plan", default=None)


@contextlib.contextmanager
def planning(steps: float | None, has_later_run: bool = False) -> Iterator[None]:
    """Encloses a trainer's `join`, so that the peer can tell whether it continues a finished run."""
    planned = int(steps) if steps is not None and 0 < steps < float("inf") else None
    token = trainer_plan.set({"plannedSteps": planned, "hasLaterRun": has_later_run})
    try:
        yield
    finally:
        trainer_plan.reset(token)


class StateFile:
    """Only the leader of a site uses it."""

    def __init__(
        self,
        state: Mapping[str, Any],
        name: str,
        write: Callable[[BinaryIO], None],
        can_write: Callable[[], bool] = lambda: True,
    ) -> None:
        """Takes the `state` of the response to `join`. Unless `can_write`, the previous file stays."""
        self.path = Path(state["folder"], name)
        self._is_restored: bool = state["isRestored"]
        self._write, self._can_write = write, can_write
        self._steps = 0
        self._next_seconds = 0.0

    def load[T](self, read: Callable[[Path], T]) -> T | None:
        """Returns None if there is no file that belongs to the peer's checkpoint."""
        try:
            if not self._is_restored:
                self.path.unlink(missing_ok=True)
            return read(self.path) if self.path.exists() else None
        except Exception as error:
            problem = f"is corrupt or was written by a later release ({type(error).__name__})"
            hint = "delete this file to resume without it"
            raise MurmurationError("STATE_UNUSABLE", f"{self.path}: {problem}; {hint}") from error

    def count(self, steps: int) -> bool:
        """Returns whether the file is due after these steps."""
        self._steps += steps
        return self._steps >= FIRST_STEPS and time.monotonic() >= self._next_seconds

    def save(self) -> str | None:
        """Replaces the file atomically, if the loop has taken a step. Returns the problem if that fails."""
        if self._steps == 0 or not self._can_write():
            return None
        began, draft = time.monotonic(), self.path.with_suffix(".draft")
        try:
            with open(draft, "wb", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
                self._write(file)
                file.flush()
                os.fsync(file.fileno())
            draft.replace(self.path)
        # `torch.save` reports a failed write as a RuntimeError.
        except (OSError, RuntimeError) as error:
            with contextlib.suppress(OSError):
                draft.unlink()
            return f"{self.path}: cannot be written ({error}); free up disk space, or use another state folder"
        finally:
            self._next_seconds = began + max(INTERVAL_SECONDS, MIN_INTERVAL_RATIO * (time.monotonic() - began))
        return None
