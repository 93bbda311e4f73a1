"""Where the weights of a site live. Here, every rank holds all of them; sharding/ has the other case."""

import itertools
from collections.abc import Iterator, Sequence

import torch
from torch import Tensor

from .._core.concatenation import Slice
from .device import CPU
from .group import Group
from .model_tensor import PRECISIONS
from .tracked_model import TrackedModel
from .views import storage_indices, storage_of, views


def size_of(slices: Sequence[Slice]) -> int:
    return sum(each.high - each.low for each in slices)


class Layout:
    """Moves slices of tensors from and to a vector of the leader. On the other ranks, the vector is None."""

    def __init__(self, model: TrackedModel, group: Group) -> None:
        self._model = model
        self._group = group

    @property
    def has_halves(self) -> bool:
        """Whether any weights cross a device's bus as 16 bits."""
        return any(each.tensor.device != CPU and each.data.dtype in PRECISIONS for each in self._model.trainable)

    def bus_dtype(self, part: Slice) -> torch.dtype:
        dtype = self._model.tensors[part.name].data.dtype
        return dtype if dtype in PRECISIONS else torch.float32

    def runs(self, slices: Sequence[Slice]) -> Iterator[tuple[torch.device, list[Slice]]]:
        """Groups consecutive slices by the device that their vector has to be on."""
        for device, run in itertools.groupby(slices, lambda each: self._model.tensors[each.name].tensor.device):
            yield device, list(run)

    def read(self, slices: Sequence[Slice], into: Tensor | None) -> None:
        """All ranks call this. The slices are a run."""
        if into is not None:
            self.fetch(slices, into)

    def add(self, slices: Sequence[Slice], values: Tensor | None) -> None:
        """All ranks call this. The slices are a run."""
        device = self._model.tensors[slices[0].name].tensor.device
        values = torch.empty(size_of(slices), dtype=torch.float32, device=device) if values is None else values
        self._group.share(values)
        for view, part in self._pairs(slices, values):
            view.add_(part)

    def add_entries(self, name: str, indices: Tensor, values: Tensor) -> None:
        """All ranks call this with the same distinct indices, and with values of the tensor's type."""
        data = self._model.tensors[name].data
        storage_of(data).index_add_(0, storage_indices(data, indices), values)

    def fetch(self, slices: Sequence[Slice], into: Tensor) -> None:
        """Only the leader calls this, within `Group.lead`."""
        for view, part in self._pairs(slices, into):
            part.copy_(view)

    def store(self, slices: Sequence[Slice], values: Tensor) -> None:
        """Only the leader calls this, within `Group.lead`. All ranks call `spread` afterward."""
        for view, part in self._pairs(slices, values):
            view.copy_(part)

    def spread(self, names: Sequence[str]) -> None:
        self._group.broadcast(self._model.named(names))

    def remember(self) -> None:
        """All ranks call this. See `TrackedModel.remember`."""
        if self._group.is_leader:
            self._model.remember()

    def changed(self) -> list[str]:
        """Only the leader calls this, within `Group.lead`. See `TrackedModel.changed`."""
        return self._model.changed()

    def _pairs(self, slices: Sequence[Slice], vector: Tensor) -> Iterator[tuple[Tensor, Tensor]]:
        """Pairs views of the tensors with their parts of the vector."""
        parts = [view for name, low, high in slices for view in views(self._model.tensors[name].data, low, high)]
        for view, part in zip(parts, torch.split(vector, [view.numel() for view in parts]), strict=True):
            yield view, part.view(view.shape)
