"""The layout of a site whose ranks each hold a part of the model, as with FSDP2, tensor parallelism or ZeRO."""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor

from ..._core.concatenation import Slice
from ..._core.errors import MurmurationError
from ..group import Group
from ..layout import Layout, size_of
from ..model_tensor import ModelTensor
from ..tracked_model import TrackedModel
from ..views import storage_of
from .boxes import Box, Overlap, local_entries, overlaps
from .zero import copy_masters_to_model

# A partition moves between the ranks in pieces, so that its messages take little memory beside it.
PIECE_VALUES = 2**21


class ShardedLayout(Layout):
    """Each rank exchanges only its own part of a run with the leader. It covers sharded and trainable tensors."""

    def __init__(self, model: TrackedModel, group: Group) -> None:
        """All ranks call this."""
        super().__init__(model, group)
        covered = [each for each in model.tensors.values() if each.is_sharded or each.role == "trainable"]
        self._shapes = {each.name: each.sharded_shape for each in covered}
        self._boxes = _boxes_by_rank(self._shapes, group.all_gather({each.name: _box_of(each) for each in covered}))
        # The leader makes the other ranks take part in these.
        self._gather_everywhere = group.announced(self._gather)
        self._scatter_everywhere = group.announced(self._scatter)
        self._changed_everywhere = group.announced(lambda: group.all_gather(model.changed()))

    def read(self, slices: Sequence[Slice], into: Tensor | None) -> None:
        for piece, part in _pieces(slices, into):
            self._gather(piece, torch.float32, vector=part)

    def add(self, slices: Sequence[Slice], values: Tensor | None) -> None:
        for piece, part in _pieces(slices, values):
            self._scatter(piece, torch.float32, True, vector=part)

    def add_entries(self, name: str, indices: Tensor, values: Tensor) -> None:
        data, shard = self._model.tensors[name].data, self._boxes[name][self._group.rank]
        if shard.size > 0:
            # Selecting this rank's entries would wait for the device. Adding a negative zero changes no bit.
            local_indices, is_held = local_entries(self._shapes[name], shard, data, indices)
            storage_of(data).index_add_(0, local_indices, values.where(is_held, -0.0))

    def fetch(self, slices: Sequence[Slice], into: Tensor) -> None:
        for is_covered, run, part in self._parts(slices, into):
            if is_covered:
                self._gather_everywhere(run, into.dtype, vector=part)
            else:
                super().fetch(run, part)

    def store(self, slices: Sequence[Slice], values: Tensor) -> None:
        for is_covered, run, part in self._parts(slices, values):
            if is_covered:
                self._scatter_everywhere(run, values.dtype, False, vector=part)
            else:
                super().store(run, part)

    def spread(self, names: Sequence[str]) -> None:
        super().spread([name for name in names if name not in self._boxes])
        copy_masters_to_model(self._model.named(names))

    def remember(self) -> None:
        self._model.remember()

    def changed(self) -> list[str]:
        return sorted({name for names in self._changed_everywhere() for name in names})

    def _parts(self, slices: Sequence[Slice], vector: Tensor) -> Iterator[tuple[bool, list[Slice], Tensor]]:
        """Splits slices into runs that are all covered or all not, each with its part of the vector."""
        at = 0
        for is_covered, group in itertools.groupby(slices, lambda each: each.name in self._boxes):
            for _, run in self.runs(list(group)):
                size = sum(each.high - each.low for each in run)
                yield is_covered, run, vector[at : at + size]
                at += size

    def _gather(self, slices: Sequence[Slice], dtype: torch.dtype, vector: Tensor | None = None) -> None:
        for rank in self._partners():
            # Of the ranks that hold the same shard, the lowest sends it.
            held = [
                (name, overlap)
                for name, overlap in self._overlaps(slices, rank)
                if self._boxes[name].index(self._boxes[name][rank]) == rank
            ]
            if not held:
                continue
            if vector is None:
                packed, parts = self._packed(held, dtype)
                for part, view in zip(parts, self._own_views(held)):
                    part.view(view.shape).copy_(view)
                self._group.send(packed, 0)
                continue
            if rank == 0:
                parts = self._own_views(held)
            else:
                packed, parts = self._packed(held, dtype)
                self._group.receive(packed, rank)
            for part, (_, overlap) in zip(parts, held):
                view = overlap.of_vector(vector)
                view.copy_(part.view(view.shape))

    def _scatter(self, slices: Sequence[Slice], dtype: torch.dtype, adds: bool, vector: Tensor | None = None) -> None:
        for rank in self._partners():
            if not (held := list(self._overlaps(slices, rank))):
                continue
            if vector is None:
                packed, parts = self._packed(held, dtype)
                self._group.receive(packed, 0)
            else:
                parts = [overlap.of_vector(vector) for _, overlap in held]
            if rank == self._group.rank:
                for view, part in zip(self._own_views(held), parts):
                    view.add_(part.view(view.shape)) if adds else view.copy_(part.view(view.shape))
                continue
            packed, targets = self._packed(held, dtype)
            for target, part in zip(targets, parts):
                target.view(part.shape).copy_(part)
            self._group.send(packed, rank)

    def _partners(self) -> Sequence[int]:
        """Returns the ranks whose shards this one handles."""
        return range(self._group.size) if self._group.is_leader else [self._group.rank]

    def _overlaps(self, slices: Sequence[Slice], rank: int) -> Iterator[tuple[str, Overlap]]:
        at = 0
        for name, low, high in slices:
            for overlap in overlaps(self._shapes[name], low, high, self._boxes[name][rank], at):
                yield name, overlap
            at += high - low

    def _own_views(self, held: Sequence[tuple[str, Overlap]]) -> list[Tensor]:
        return [self._model.tensors[name].data[overlap.in_shard] for name, overlap in held]

    def _packed(self, held: Sequence[tuple[str, Overlap]], dtype: torch.dtype) -> tuple[Tensor, list[Tensor]]:
        """Allocates one message, and returns it with its parts."""
        sizes = [overlap.size for _, overlap in held]
        packed = torch.empty(sum(sizes), dtype=dtype, device=self._model.tensors[held[0][0]].tensor.device)
        return packed, list(torch.split(packed, sizes))


def _pieces(slices: Sequence[Slice], vector: Tensor | None) -> Iterator[tuple[list[Slice], Tensor | None]]:
    """Splits a run into pieces of at most `PIECE_VALUES`, each with its part of the vector."""
    piece: list[Slice] = []
    start, at, total = 0, 0, size_of(slices)
    for name, low, high in slices:
        while low < high:
            count = min(high - low, start + PIECE_VALUES - at)
            piece.append(Slice(name, low, low + count))
            low, at = low + count, at + count
            if at in (start + PIECE_VALUES, total):
                yield piece, None if vector is None else vector[start:at]
                piece, start = [], at


def _box_of(each: ModelTensor) -> Box | None:
    """Returns None for a tensor whose values are sums over the ranks."""
    placements = getattr(each.tensor, "placements", ())
    return None if any(placement.is_partial() for placement in placements) else each.shard


def _boxes_by_rank(shapes: Mapping[str, Sequence[int]], ranks: Sequence[Mapping[str, Any]]) -> dict[str, list[Box]]:
    """Raises the same error on all ranks unless their shards make up every tensor."""
    if differing := sorted({name for boxes in ranks for name in boxes.keys() ^ ranks[0].keys()}):
        raise MurmurationError(
            "CONFIG_INVALID",
            f"model: only some ranks have {differing[0]}, as with pipeline stages, which are not supported; "
            "shard the model with fully_shard or tensor parallelism instead",
        )
    by_name = {name: [boxes[name] for boxes in ranks] for name in shapes}
    for name, boxes in by_name.items():
        if None in boxes or sum(box.size for box in set(boxes)) != Box((), tuple(shapes[name])).size:
            raise MurmurationError(
                "CONFIG_INVALID",
                f"model: the shards of {name} do not make up the whole tensor; use the placements Shard and Replicate",
            )
    return by_name
