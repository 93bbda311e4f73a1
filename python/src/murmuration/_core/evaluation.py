"""Puts the shared weights into the model for an evaluation, and pools the scores. All ranks call the same methods."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from .arguments import as_float
from .peer import Peer
from .schedule import Schedule
from .syncs import Syncs
from .weights import Weights

# The limits of one `pool` request.
MAX_SCORES = 24
MAX_NAME_BYTES = 120


class Scores(dict[str, float]):
    """The weighted means of an evaluation. A score is NaN if no peer had a finite value."""

    shards: list[int]
    """The shards whose scores count."""
    weight: float
    """The sum of their weights."""


def checked_scores(scores: object) -> dict[str, float]:
    """Raises `TypeError` unless all of the scores can be pooled."""
    if isinstance(scores, Mapping) and len(numbers := poolable(scores)) == len(scores):
        return numbers
    raise TypeError(f"the function must return a dict of at most {MAX_SCORES} single numbers, such as {{'loss': 0.3}}")


def poolable(scores: Mapping[str, Any]) -> dict[str, float]:
    numbers = {name: as_float(each) for name, each in scores.items() if len(str(name).encode()) <= MAX_NAME_BYTES}
    return dict([(str(name), each) for name, each in numbers.items() if each is not None][:MAX_SCORES])


class Evaluation:
    def __init__(self, weights: Weights, syncs: Syncs, schedule: Schedule) -> None:
        self._schedule = schedule
        self._weights = weights
        self._syncs = syncs
        self._lent: list[str] = []

    @property
    def is_open(self) -> bool:
        """Whether the model holds the shared weights, and the peer process its replica."""
        return bool(self._lent)

    def begin(self, timeout: float | None) -> None:
        self.end()
        self._weights.refresh()
        self._lent = self._syncs.lead(lambda peer: peer.meet(timeout))
        self._load("evaluated")

    def pool(self, own: Mapping[str, float], weight: float) -> Scores:
        finite = {name: each for name, each in own.items() if math.isfinite(each)}
        fields = {"scores": finite, "weight": weight, "steps": self._syncs.unsynced_steps}
        progress = self._schedule.progress
        pooled = self._syncs.lead(lambda peer: peer.request_when_idle("pool", **fields, progress=progress))
        self._schedule.catch_up(pooled["progress"])
        scores = Scores(dict.fromkeys(own, math.nan) | {name: float(each) for name, each in pooled["scores"].items()})
        scores.shards, scores.weight = pooled["shards"], pooled["weight"]
        return scores

    def end(self) -> None:
        if self.is_open:
            self._weights.refresh()
            self._load("replica")
            self._lent = []

    def _load(self, region: str) -> None:
        def download(peer: Peer) -> bool:
            peer.download(region, self._lent)
            return True

        self._syncs.lead(download)
        self._weights.spread(self._lent)
