"""Detects a loop that overwrites what each sync has brought from the swarm."""

from .errors import MurmurationError

# With fewer entries, a step can undo a sync by chance.
MIN_MOVED = 32
# A step has undone a sync if it ends this many times closer to the weights before it than the sync moved them.
FACTOR = 8


class UndoneSyncs:
    def __init__(self, hint: str) -> None:
        self._hint = hint
        self._furthest = 0.0

    def check(self, distance: float, moved_norm: float, moved_count: float) -> None:
        """Takes how far a sync and the next step together have moved a sample of the weights, and the sync alone."""
        self._furthest = max(self._furthest, distance)
        if moved_count >= MIN_MOVED and moved_norm > FACTOR * self._furthest:
            problem = (
                "the loop restored the weights from before the last sync, which would undo the training of other peers"
            )
            raise MurmurationError("CONFIG_INVALID", f"optimizer: {problem}; {self._hint}")
