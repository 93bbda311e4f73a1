"""Keeps the zeros of a loop that makes its pruning permanent before `finish`, which overwrites all weights."""

import contextlib
from collections.abc import Iterator

import torch
from torch import Tensor, nn
from torch.nn.modules.module import register_module_buffer_registration_hook
from torch.utils.weak import WeakIdKeyDictionary

from .._core.once import once

# The last mask of each pruned parameter, and its values, which `prune.remove` replaces without changing them.
_pruned = WeakIdKeyDictionary()


def watch_masks(model: nn.Module) -> None:
    _install_hook()
    for parameter in model.parameters():
        _pruned.pop(parameter, None)  # type: ignore[no-untyped-call]
    for module in model.modules():
        for name, buffer in module.named_buffers(recurse=False):
            _record(module, name, buffer)


@contextlib.contextmanager
def keeping_zeros(model: nn.Module) -> Iterator[None]:
    """Gives the same result as if the loop had called `prune.remove` after the `with` block."""
    masks = []
    for module in model.modules():
        for name, parameter in module.named_parameters(recurse=False):
            if parameter not in _pruned or name.endswith("_orig"):
                continue
            mask, unpruned = (each.to(parameter.device) for each in _pruned.pop(parameter))  # type: ignore[no-untyped-call]
            # Later steps may have filled the zeros again.
            if mask.shape != parameter.shape or parameter.data[mask == 0].any():
                continue
            masks.append((parameter, mask))
            # The other peers must not take the pruning for training.
            if torch.equal(parameter.data, unpruned * mask):
                parameter.data.copy_(unpruned)
    try:
        yield
    finally:
        for parameter, mask in masks:
            parameter.data.masked_fill_(mask == 0, 0)


@once
def _install_hook() -> None:
    """A loop may prune and remove the mask with no step in between."""
    register_module_buffer_registration_hook(_record)


def _record(module: nn.Module, name: str, buffer: Tensor | None) -> None:
    parameter = module._parameters.get(f"{name.removesuffix('_mask')}_orig") if name.endswith("_mask") else None
    if parameter is not None and buffer is not None:
        _pruned[parameter] = buffer, parameter.data
