"""Follows the swarm's progress."""

from collections.abc import Mapping
from typing import Protocol


class Follower(Protocol):
    """A learning rate scheduler."""

    def advance(self, progress: int) -> None: ...

    def take_over(self) -> None:
        """Makes it ignore the loop's own steps, until `release`."""

    def release(self) -> None: ...


class Schedule:
    """Without `max_steps`, the progress is the loop's own step count, and the loop steps its schedulers."""

    def __init__(self, max_steps: int | None) -> None:
        self.max_steps = max_steps
        self.progress = 0
        self._synced: Mapping[str, float] | None = None
        self._followers: list[Follower] = []

    @property
    def is_complete(self) -> bool:
        return self.progress == self.max_steps

    def add(self, follower: Follower) -> None:
        follower.advance(self.progress)
        if self.max_steps is not None:
            follower.take_over()
            self._followers.append(follower)

    def synced(self, progress: Mapping[str, float] | None) -> None:
        """Takes the `progress` of a response."""
        self._synced = progress

    def advance(self, steps: int, unsynced_steps: int) -> None:
        """Between syncs, the swarm is assumed to keep its pace."""
        if self._synced is None or self.max_steps is None:
            self.progress = steps
            return
        self.catch_up(int(self._synced["steps"] + self._synced["pace"] * unsynced_steps))

    def catch_up(self, progress: int) -> None:
        if self.max_steps is None:
            return
        self.progress = min(self.max_steps, max(self.progress, progress))
        for follower in self._followers:
            follower.advance(self.progress)

    def release(self) -> None:
        """Gives the schedulers back to the loop."""
        while self._followers:
            self._followers.pop().release()
