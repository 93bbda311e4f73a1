"""Tells the peer the facts about a loop from which it can detect a mistake."""

import gc
import threading
from collections.abc import Callable, Sequence
from typing import Any

from torch import Tensor
from torch.optim import Optimizer
from torch.utils.data import RandomSampler, SequentialSampler
from torch.utils.data.dataloader import _BaseDataLoaderIter

from .model import parameters_of


class Observer:
    """See `observations` in loop/sidecar/guards/mistakes.ts."""

    def __init__(self, parameters: Sequence[Tensor], post: Callable[[str], None]) -> None:
        self._shapes = {each.shape for each in parameters}
        self._post = post
        self._thread = threading.get_ident()
        self._has_stepped = self._has_seen_copy = self.has_unsplit_loader = False

    def after_step(self, checks_loader: bool) -> None:
        """Call after a step of an optimizer that updates the model."""
        if self._has_stepped:
            return
        self._has_stepped = True
        self._post("model-optimizer")
        unsplit = list(filter(_is_unsplit, loader_iterators())) if checks_loader else []
        self.has_unsplit_loader = bool(unsplit)
        # A loader with a single batch is never within its epoch, so full-batch training does not count.
        if any(0 < getattr(each, "_num_yielded", 0) < len(each) for each in unsplit):
            self._post("unsplit-loader")

    def after_other_step(self, optimizer: Optimizer) -> None:
        """Call after a step of any other optimizer. One in another thread may belong to another peer."""
        if self._has_stepped or self._has_seen_copy or threading.get_ident() != self._thread:
            return
        if {each.shape for each in parameters_of(optimizer)} >= self._shapes:
            self._has_seen_copy = True
            self._post("copy-optimizer")


def loader_iterators() -> list[Any]:
    """Only the `for` statement holds its iterator, so this searches."""
    instances = gc.get_referrers(*_BaseDataLoaderIter.__subclasses__())
    return [each for each in instances if issubclass(type(each), _BaseDataLoaderIter)]


def _is_unsplit(iterator: Any) -> bool:
    batches = getattr(iterator, "_index_sampler", None)
    return type(getattr(batches, "sampler", batches)) in (RandomSampler, SequentialSampler)
