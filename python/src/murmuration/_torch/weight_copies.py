"""Moves an optimizer's own copies of the weights along with the model, so that its next step does not undo a sync."""

import contextlib
import weakref
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from .model import is_optimizer, parameters_of
from .model_tensor import local
from .samples import sample
from .tracked_model import TrackedModel

# Moments are about as far from the weights as zero is. A copy is much closer, even after a large first step.
MAX_RELATIVE_DISTANCE = 0.7
# Optimizers create their state lazily. One without a copy after this many syncs is not searched again.
SEARCHED_SYNCS = 32
# Deep enough for the state of an optimizer inside several wrappers.
MAX_DEPTH = 8
# The state of PyTorch's own optimizers. While the weights are near zero, a step or a moment can look like a copy.
STANDARD_STATE = {
    *("acc_delta", "ax", "d", "exp_avg", "exp_avg_sq", "exp_inf", "grad_avg", "max_exp_avg_sq", "momentum_buffer"),
    *("old_dirs", "old_stps", "prev", "prev_flat_grad", "square_avg", "step_size", "sum", "variance"),
}

Path = tuple[Hashable, ...]
Pairs = list[tuple[Tensor, Tensor]]


@contextlib.contextmanager
def following(pairs: Pairs) -> Iterator[None]:
    """Adds the change of the weights in the `with` block to their copies. It needs no extra memory."""
    for copy, weights in pairs:
        copy.sub_(weights.to(copy.device))
    try:
        yield
    finally:
        for copy, weights in pairs:
            copy.add_(weights.to(copy.device))


class WeightCopies:
    """Finds copies by their values: master weights, the anchor of MADGRAD, Lookahead's slow weights, and the like."""

    def __init__(self, model: TrackedModel, optimizers: Sequence[Optimizer]) -> None:
        self._model = model
        self._searches = weakref.WeakKeyDictionary({each: _Search() for each in optimizers})

    @property
    def optimizers(self) -> list[Optimizer]:
        """All optimizers that have updated the model and still exist."""
        return list(self._searches)

    def watch(self, optimizer: Optimizer) -> None:
        if optimizer not in self._searches:
            self._searches[optimizer] = _Search()

    def following(self) -> contextlib.AbstractContextManager[None]:
        return following(self._pairs())

    def paths_in(self, optimizer: Optimizer) -> dict[Path, bool]:
        """Returns for each group of an optimizer's tensors whether it is a copy, as far as that is known."""
        return dict(self._searches[optimizer].is_copy) if optimizer in self._searches else {}

    @contextlib.contextmanager
    def restoring(self, optimizer: Optimizer, paths: Mapping[Path, bool]) -> Iterator[None]:
        """Encloses the load of a state that was saved within `following`, together with its `paths_in`."""
        self.watch(optimizer)
        self._searches[optimizer].is_copy.update(paths)
        for copy, weights in self._pairs():
            copy.sub_(weights.to(copy.device))
        yield
        for copy, weights in self._pairs():
            copy.add_(weights.to(copy.device))

    @contextlib.contextmanager
    def averaged(self) -> Iterator[None]:
        """Makes schedule-free optimizers share their averaged weights, so that a later `eval()` changes nothing."""
        training: list[Any] = [each for each in self._searches if _is_in_train_mode(each)]
        for optimizer in training:
            optimizer.eval()
        try:
            yield
            for optimizer in training:
                for copy, weights in self._searches[optimizer].pairs(optimizer, self._model):
                    copy.copy_(weights)
        finally:
            for optimizer in training:
                optimizer.train()

    def _pairs(self) -> Pairs:
        found = (pair for each, search in self._searches.items() for pair in search.pairs(each, self._model))
        # Several attributes, or several optimizers, may refer to the same copy.
        return list({(copy.device, copy.data_ptr()): (copy, weights) for copy, weights in found}.values())


class _Search:
    """Groups the tensors of one optimizer by attribute or key, and classifies each group when it first appears."""

    def __init__(self) -> None:
        self.is_copy: dict[Path, bool] = {}
        self._count = 0

    def pairs(self, optimizer: Optimizer, model: TrackedModel) -> Pairs:
        self._count += 1
        if self._count > SEARCHED_SYNCS and not any(self.is_copy.values()):
            return []
        parameters = [local(each) for each in parameters_of(optimizer) if id(each) in model.parameter_ids]
        # ZeRO's optimizer holds only its master weights, which are synced themselves.
        if not parameters:
            return []
        storages = {each.untyped_storage().data_ptr() for each in parameters}
        groups: dict[Path, list[tuple[Tensor | None, Tensor]]] = {}
        for path, owner, tensor in _walk(optimizer, (), None, model.parameter_ids, set()):
            if self.is_copy.get(path, True) and tensor.untyped_storage().data_ptr() not in storages:
                groups.setdefault(path, []).append((None if owner is None else local(owner), tensor.data))
        pairs: Pairs = []
        for path, group in groups.items():
            matched = _match(group, parameters)
            if matched and path not in self.is_copy:
                copies, weights = (sample(side).cpu() for side in zip(*matched, strict=True))
                if weights.any():
                    self.is_copy[path] = bool((copies - weights).norm() < MAX_RELATIVE_DISTANCE * weights.norm())
            if self.is_copy.get(path):
                pairs += matched
        return pairs


def _walk(
    value: object, path: Path, owner: Tensor | None, parameter_ids: frozenset[int], seen: set[int]
) -> Iterator[tuple[Path, Tensor | None, Tensor]]:
    """Yields the dense float tensors in an object, each with its path (without indices) and its parameter, if known."""
    if isinstance(value, Tensor):
        value = local(value)
        if type(value) in (Tensor, nn.Parameter) and value.is_floating_point() and value.layout == torch.strided:
            yield path, owner, value
        return
    if len(path) > MAX_DEPTH or id(value) in seen:
        return
    seen.add(id(value))
    for key, child in _children(value):
        child_owner = key if isinstance(key, Tensor) and id(key) in parameter_ids else owner
        yield from _walk(child, (*path, key if isinstance(key, str) else None), child_owner, parameter_ids, seen)


def _children(value: object) -> Sequence[tuple[object, object]]:
    if isinstance(value, Mapping):
        return [(key, child) for key, child in value.items() if not (isinstance(key, str) and key in STANDARD_STATE)]
    if isinstance(value, (list, tuple)):
        return list(enumerate(value))
    return list(vars(value).items()) if is_optimizer(value) else []


def _match(group: Sequence[tuple[Tensor | None, Tensor]], parameters: Sequence[Tensor]) -> Pairs:
    """Pairs tensors with the parameters that key them, or else with those in the same order. A flat one is split up."""
    pairs: Pairs = []
    position = 0
    for owner, tensor in group:
        if owner is not None:
            if tensor.shape == owner.shape:
                pairs.append((tensor, owner.data))
            continue
        covered = _covered_by(tensor, parameters, position)
        if not covered:
            continue
        sizes = [parameters[index].numel() for index in covered]
        parts = [tensor] if len(covered) == 1 else torch.split(tensor, sizes)
        pairs += [(part.view(parameters[index].shape), parameters[index].data) for part, index in zip(parts, covered)]
        position = covered.stop
    return pairs


def _covered_by(tensor: Tensor, parameters: Sequence[Tensor], position: int) -> range:
    """Returns the indices of the parameters, from `position` on, whose values a tensor could hold."""
    if tensor.dim() == 1:
        size = 0
        for index in range(position, len(parameters)):
            size += parameters[index].numel()
            if size == tensor.numel():
                return range(position, index + 1)
            if size > tensor.numel():
                break
    # The optimizer may skip parameters, such as those that are frozen or in float32 already.
    for index in range(position, len(parameters)):
        if parameters[index].shape == tensor.shape:
            return range(index, index + 1)
    return range(position, position)


def is_schedule_free(optimizer: Optimizer) -> bool:
    has_mode = hasattr(optimizer, "train_mode") or any("train_mode" in group for group in optimizer.param_groups)
    return has_mode and hasattr(optimizer, "eval")


def _is_in_train_mode(optimizer: Optimizer) -> bool:
    modes = [getattr(optimizer, "train_mode", False), *(group.get("train_mode") for group in optimizer.param_groups)]
    return hasattr(optimizer, "eval") and any(modes)
