"""Presents tensors as the regions of 32-bit words that cross to the peer process."""

import itertools
from collections.abc import Iterator, Sequence

import torch
from torch import Tensor

from .._core.concatenation import Concatenation, Slice
from .layout import Layout
from .model_tensor import ModelTensor
from .views import views


def _tensor_of(words: memoryview, dtype: torch.dtype = torch.float32) -> Tensor:
    return torch.frombuffer(words, dtype=dtype)


def concatenate(tensors: Sequence[ModelTensor]) -> Concatenation:
    return Concatenation({each.name: each.words for each in tensors})


class ModelRegion:
    """Tensors of the model. Only the leader uses it."""

    def __init__(self, tensors: Sequence[ModelTensor], layout: Layout) -> None:
        self._words = concatenate(tensors)
        self._integers = {each.name: each for each in tensors if not each.is_float}
        self._layout = layout
        self.size = self._words.size

    def read(self, offset: int, into: memoryview) -> None:
        for integer, slices, part in self._parts(offset, _tensor_of(into)):
            if integer is None:
                self._layout.fetch(slices, part)
            else:
                part.copy_(_IntegerWords(integer.data, slices[0]).words)

    def write(self, offset: int, words: memoryview) -> None:
        for integer, slices, part in self._parts(offset, _tensor_of(words)):
            if integer is None:
                self._layout.store(slices, part)
            else:
                _IntegerWords(integer.data, slices[0]).write(part)

    def _parts(self, offset: int, vector: Tensor) -> Iterator[tuple[ModelTensor | None, list[Slice], Tensor]]:
        """Splits a vector into single integer tensors, and the floating-point ones between them."""
        slices = self._words.slices(offset, offset + len(vector))
        for integer, group in itertools.groupby(slices, lambda each: self._integers.get(each.name)):
            run = list(group)
            size = sum(each.high - each.low for each in run)
            yield integer, run, vector[:size]
            vector = vector[size:]


class _IntegerWords:
    """A range of the words of an integer tensor, widened to int64. The range may begin or end within an element."""

    def __init__(self, tensor: Tensor, words: Slice) -> None:
        self._views = list(views(tensor, words.low // 2, (words.high + 1) // 2))
        self._widened = torch.cat([view.reshape(-1).to("cpu", torch.int64) for view in self._views])
        self.words = self._widened.view(torch.float32)[words.low % 2 :][: words.high - words.low]

    def write(self, words: Tensor) -> None:
        self.words.copy_(words)
        sizes = [view.numel() for view in self._views]
        for view, values in zip(self._views, torch.split(self._widened, sizes), strict=True):
            view.copy_(values.view(view.shape))


class VectorRegion:
    """A vector of float32 or int32 on the host."""

    def __init__(self, vector: Tensor) -> None:
        self._vector = vector
        self.size = len(vector)

    def read(self, offset: int, into: memoryview) -> None:
        words = _tensor_of(into, self._vector.dtype)
        words.copy_(self._vector[offset : offset + len(words)])

    def write(self, offset: int, words: memoryview) -> None:
        values = _tensor_of(words, self._vector.dtype)
        self._vector[offset : offset + len(values)].copy_(values)
