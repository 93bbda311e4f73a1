"""Deals a dataset to the peers, in the same way whatever their frameworks."""

from __future__ import annotations

import numbers
import random
from collections.abc import Iterator
from typing import Any


class Share:
    """One peer's random share of a map-style dataset. Each iteration over it, or `set_epoch`, draws a new one."""

    def __init__(self, dataset: Any, shard: int, peers: int, seed: int) -> None:
        self.dataset = dataset
        self._shard, self._peers, self._seed = shard, peers, seed
        self._epoch, self._is_iterated = 0, False
        self.set_epoch(0)

    def __len__(self) -> int:
        return len(self._indices)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, numbers.Integral):
            return self.dataset[self._indices[int(index)]]
        indices = self._indices[index] if isinstance(index, slice) else self._select(index)
        if isinstance(indices, int):
            return self.dataset[indices]
        if isinstance(self.dataset, (list, tuple, range)):
            return [self.dataset[each] for each in indices]
        return self._gather(indices)

    def __iter__(self) -> Iterator[Any]:
        if self._is_iterated:
            self.set_epoch(self._epoch + 1)
        self._is_iterated = True
        return (self.dataset[index] for index in self._indices)

    def set_epoch(self, epoch: int) -> None:
        order = list(range(len(self.dataset)))
        random.Random(f"{self._seed}/{epoch}").shuffle(order)
        self._indices = order[self._shard :: self._peers]
        self._epoch, self._is_iterated = epoch, False

    def _select(self, index: Any) -> Any:
        """Indexes the indices of this share with an array, as the framework would."""
        raise NotImplementedError

    def _gather(self, indices: list[int]) -> Any:
        return self.dataset[indices]
