"""Makes a `LearningRateScheduler` count the swarm's epochs, of which a slow peer would see only the first few."""

from typing import Any


class EpochSchedule:
    """Implements `Follower`."""

    def __init__(self, callback: Any, next_epoch: int, steps_per_epoch: float, max_steps: int) -> None:
        self._callback, self._next_epoch = callback, next_epoch
        self._steps_per_epoch, self._last_step = steps_per_epoch, max_steps - 1
        self._begin_epoch = callback.on_epoch_begin

    def advance(self, progress: int) -> None:
        # A schedule may compute each rate from the previous one, so it sees every epoch.
        while self._next_epoch * self._steps_per_epoch <= min(progress, self._last_step):
            self._begin_epoch(self._next_epoch)
            self._next_epoch += 1

    def take_over(self) -> None:
        self._callback.on_epoch_begin = lambda *_, **__: None

    def release(self) -> None:
        del self._callback.on_epoch_begin
