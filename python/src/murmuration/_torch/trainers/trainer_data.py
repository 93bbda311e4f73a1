"""Deals the data of a trainer, which has planned its epochs before it knows of other peers."""

import math
from dataclasses import dataclass
from typing import Any

from ..._core.cursor import Cursor
from ..data.sampler import CyclingShardSampler, shard_sampler_in
from ..data.split import base_of, cycle_loader, split_stream
from ..swarm import Swarm


@dataclass(frozen=True)
class Place:
    """Where a trainer stands in its loader."""

    batches_per_step: int
    skipped_batches: int
    """The batches that the trainer skips by itself, after it has loaded a checkpoint."""


class TrainerSteps:
    """Implements `FurtherSteps` for a trainer, whose schedule always ends with its last step."""

    def __init__(self, cursor: Cursor, progress: int) -> None:
        self._cursor, self._items_per_step = cursor, cursor.items_per_step or 1
        # The share of a peer that returns may be a little behind the swarm.
        epoch, index = cursor.own_position()
        self._behind = max(0, progress - math.ceil(index / self._items_per_step)) if epoch == 0 else 0

    def count(self) -> float:
        return self._behind + math.ceil(self._cursor.other_items / self._items_per_step)

    def ends_with_epoch(self, scheduler: Any) -> bool:
        return True


def cycle(loader: Any, swarm: Swarm, seed: int, place: Place) -> Cursor | None:
    """A single peer that will never resume keeps the trainer's own order."""
    if swarm.peers == 1 and swarm._state is None:
        return None
    cycle_loader(loader, *swarm._deal_data(), seed)
    sampler = shard_sampler_in(base_of(loader))
    assert isinstance(sampler, CyclingShardSampler)
    sampler.passes = swarm._syncs.data.add(len(sampler) // sampler.unit)
    sampler.discarded = place.skipped_batches * sampler.indices_per_batch
    cursor = sampler.passes.cursor
    cursor.items_per_step = place.batches_per_step * sampler.indices_per_batch / sampler.unit
    cursor.start = 0, round(swarm.steps * cursor.items_per_step)
    return cursor


def stream(loader: Any, swarm: Swarm, place: Place, unit: int) -> Cursor | None:
    if swarm.peers == 1 and swarm._state is None and swarm.steps == 0:
        return None
    share = split_stream(loader, *swarm._deal_data(), unit)
    earlier_batches = swarm.steps * place.batches_per_step
    # A trainer that skips batches does so with a loader of its own.
    position = None if place.skipped_batches > 0 else swarm._loaders.track(loader, lambda _: None, False, True)
    if position is None or position.dealt is None:
        share.skip(max(0, earlier_batches - place.skipped_batches), base_of(loader).batch_size or 1)
        return None
    cursor = position.dealt.passes.cursor
    cursor.start, cursor.items_per_step = (0, earlier_batches), place.batches_per_step
    return cursor
