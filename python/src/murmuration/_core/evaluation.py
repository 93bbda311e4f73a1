"""Puts the shared weights into the model for an evaluation, and pools the scores. All ranks call the same methods."""

import contextlib
import math
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from .arguments import as_float
from .errors import MurmurationError
from .interrupts import on_sigterm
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


class _InterruptedScores(Scores):
    """The function may not have run, so the names of its scores are unknown."""

    def __missing__(self, name: str) -> float:
        return math.nan


class Pooled(NamedTuple):
    scores: Scores
    for_trainer: dict[str, float]
    """The same, except that an evaluation which lacks a site never looks better than the best one."""
    resets_best: bool
    """Whether the model is the best one because of its sites, so that a trainer has to forget its best score."""


def with_direction(options: Mapping[str, Any], directions: Mapping[str, bool]) -> dict[str, Any]:
    """Sets `greater_is_better` from the trainer's settings for the score of `keep_best`, which are given by name."""
    if (given := options.get("greater_is_better")) is not None:
        directions = {**directions, "the option greater_is_better": given}
    if len(sources := {is_greater: name for name, is_greater in directions.items()}) > 1:
        problem = f"{sources[True]} maximizes {options['keep_best']}, but {sources[False]} minimizes it"
        raise MurmurationError("CONFIG_INVALID", f"keep_best: {problem}; give both the same direction")
    return {**options, "greater_is_better": next(iter(sources), None)}


def checked_scores(scores: object) -> dict[str, float]:
    """Raises `TypeError` unless all of the scores can be pooled."""
    if isinstance(scores, Mapping) and len(numbers := poolable(scores)) == len(scores):
        return numbers
    raise TypeError(f"the function must return a dict of at most {MAX_SCORES} single numbers, such as {{'loss': 0.3}}")


def poolable(scores: Mapping[str, Any]) -> dict[str, float]:
    numbers = {name: as_float(each) for name, each in scores.items() if len(str(name).encode()) <= MAX_NAME_BYTES}
    return dict([(str(name), each) for name, each in numbers.items() if each is not None][:MAX_SCORES])


class Evaluation:
    def __init__(self, weights: Weights, syncs: Syncs, schedule: Schedule, keep_best: str | None) -> None:
        self._schedule = schedule
        self._weights = weights
        self._syncs = syncs
        self._keep_best = keep_best
        self._lent: list[str] = []
        # The lent tensors that the loop updates without an optimizer, and their checksums once they have been scored.
        self._changing: list[str] = []
        self._checksums: dict[str, int] = {}
        self._signals = contextlib.ExitStack()
        self._is_interrupted = False

    @property
    def is_open(self) -> bool:
        """Whether the model holds the shared weights, and the peer process its replica."""
        return bool(self._lent)

    def begin(self, timeout: float | None) -> bool:
        """Returns False if it was interrupted, in which case the model stays as it is."""
        self.release_signals()
        self._is_interrupted = False
        self._signals.enter_context(on_sigterm(self.interrupt))
        self.end()
        self._syncs.settle()
        self._weights.refresh(self._keep_best is not None)
        self._lent, self._changing = self._syncs.lead(lambda peer: peer.upload_replica(self._keep_best is not None))
        has_model: bool = self._request("meet", timeout=timeout)["hasModel"]
        if has_model:
            self._load("evaluated")
        return has_model

    def interrupt(self) -> None:
        """Stops waiting for the other peers."""
        self._is_interrupted = True
        if self._syncs.peer is not None:
            self._syncs.peer.sidecar.interrupt()

    def release_signals(self) -> None:
        self._signals.close()

    def pool(self, given: Mapping[str, Any], weight: float) -> Pooled:
        # The score that decides must not fall beyond the limit.
        own = poolable(dict(sorted(given.items(), key=lambda score: score[0] != self._keep_best)))
        finite = {name: each for name, each in own.items() if math.isfinite(each)}
        position = {"steps": self._syncs.unsynced_steps, "progress": self._schedule.progress}
        response = self._request("pool", scores=finite, names=list(own), weight=weight, **position)
        self.release_signals()
        self._schedule.catch_up(response["progress"])
        if self.is_open and self._changing:
            self._weights.refresh(keeps_best=True)
            self._checksums = {name: self._weights.checksum(name) for name in self._changing}
        means = dict.fromkeys(own, math.nan) | {name: float(each) for name, each in response["scores"].items()}
        scores = _InterruptedScores(means) if response["isInterrupted"] else Scores(means)
        scores.shards, scores.weight = response["shards"], response["weight"]
        # A trainer would take a NaN for divergence, and stop all peers.
        for_trainer = own if response["isInterrupted"] else means
        name, capped = self._keep_best, response["cappedScore"]
        if name is not None and capped is not None and math.isfinite(for_trainer.get(name, math.nan)):
            for_trainer[name] = float(capped)
        return Pooled(scores, for_trainer, response["resetsBest"])

    def end(self) -> None:
        if self.is_open:
            self._weights.refresh(self._keep_best is not None)
            # A trainer's hook may have updated a target network since the evaluation.
            edited = {name for name, before in self._checksums.items() if self._weights.checksum(name) != before}
            self._load("replica", skipped=edited)
            self._lent, self._checksums = [], {}

    def _request(self, op: str, **fields: Any) -> dict[str, Any]:
        return self._syncs.lead(lambda peer: peer.request_when_idle(op, **fields, isInterrupted=self._is_interrupted))

    def _load(self, region: str, skipped: Collection[str] = ()) -> None:
        def download(peer: Peer) -> bool:
            peer.download(region, self._lent, skipped)
            return True

        self._syncs.lead(download)
        self._weights.spread(self._lent)
