"""Tests the updates of untrusted peers on this peer's own data, at the request of its poisoning detector."""

import math
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from typing import Any, SupportsFloat

from .errors import MurmurationError

# JSON has no NaN, and weights that give one are as harmful as any.
WORST_LOSS = 1e30

Untrusted = tuple[Iterable[Any], Callable[..., SupportsFloat]]
Evaluating = Callable[[], AbstractContextManager[tuple[Any, ...]]]
"""Puts the model into evaluation mode, and gives the arguments of the loss function that precede the batch."""


class LossProbe:
    def __init__(self, untrusted: Untrusted, evaluating: Evaluating) -> None:
        """Raises `TypeError` unless `untrusted` is a pair of batches and a loss function."""
        is_pair = isinstance(untrusted, (tuple, list)) and len(untrusted) == 2
        if not is_pair or not callable(untrusted[1]) or isinstance(untrusted[0], str):
            raise TypeError(
                "untrusted must be a pair (batches, loss), such as (loader, lambda batch: model(**batch).loss), "
                f"so that this peer can test the updates of the others, but got {type(untrusted).__name__}"
            )
        self._evaluating = evaluating
        self._source, self._loss = untrusted
        self._iterator: Iterator[Any] = iter(())
        self._batches: list[Any] = []

    def draw(self, count: int) -> None:
        self._batches = [self._next_batch() for _ in range(count)]

    def losses(self) -> list[float]:
        """Returns the loss of the current weights on each of the batches that were drawn last."""
        with self._evaluating() as arguments:
            losses = [float(self._loss(*arguments, batch)) for batch in self._batches]
        return [loss if math.isfinite(loss) else WORST_LOSS for loss in losses]

    def _next_batch(self) -> Any:
        for batch in self._iterator:
            return batch
        self._iterator = iter(self._source)
        for batch in self._iterator:
            return batch
        raise MurmurationError(
            "CONFIG_INVALID", "untrusted: has no more batches; pass a list or a DataLoader, which can be read again"
        )
