"""Why a peer has left, and what a loop that trains on is told."""

import time
from dataclasses import dataclass

from .errors import MurmurationError
from .logging import warn

WARNING_INTERVAL_SECONDS = 60


@dataclass
class Departure:
    reason: str
    is_acknowledged: bool
    """Whether the script knows that the peer has left, because it asked for that or got an error that says so."""
    _warned_at: float | None = None

    def error(self) -> MurmurationError:
        problem = f"this peer has left the swarm because {self.reason}"
        alone = "" if self.is_acknowledged else ", or call swarm.leave() to train on alone"
        return MurmurationError("CONFIG_INVALID", f"swarm: {problem}; join again to continue{alone}")

    def before_step(self) -> None:
        if not self.is_acknowledged:
            raise self.error()
        if self._warned_at is None or time.monotonic() - self._warned_at >= WARNING_INTERVAL_SECONDS:
            self._warned_at = time.monotonic()
            warn(f"the model is training alone, since its peer has left because {self.reason}; join again to share it")
