"""Reads and changes the PyTorch tensors of Keras, in place."""

from typing import Any

import torch

from .._torch.views import storage_indices, storage_of
from .backend import Floats, Indices, Pending, Shape, block_at


class TorchBackend:
    """Implements `Backend`."""

    name = "pytorch"
    compiles = False

    def to_host(self, array: Any) -> Floats:
        values: Floats = array.data.to("cpu", torch.float32, copy=True).numpy()
        return values

    def from_host(self, values: Floats, like: Any) -> Any:
        like.data.copy_(torch.from_numpy(values))
        return like

    def read(self, array: Any, start: Shape, shape: Shape) -> Pending:
        values = self.to_host(array.data[block_at(start, shape)])
        return lambda: values

    def take(self, array: Any, indices: Indices) -> Pending:
        values = self.to_host(storage_of(array.data).index_select(0, _positions(array, indices)))
        return lambda: values

    def add(self, array: Any, start: Shape, values: Floats, is_private: bool) -> Any:
        array.data[block_at(start, values.shape)].add_(torch.from_numpy(values).to(array.device))
        return array

    def add_entries(self, array: Any, indices: Indices, values: Floats, is_private: bool) -> Any:
        storage_of(array.data).index_add_(0, _positions(array, indices), torch.from_numpy(values).to(array))
        return array

    def warm_up(self, array: Any, block: Shape) -> None:
        """Nothing is compiled."""


def _positions(array: Any, indices: Indices) -> torch.Tensor:
    return storage_indices(array.data, torch.from_numpy(indices).to(array.device))
