"""Clears an optimizer's momentum, so that the next steps do not repeat one that was discarded."""

from collections.abc import Iterable, Iterator
from typing import Any

import torch
from torch import Tensor
from torch.optim import Optimizer

from .model import is_optimizer
from .model_tensor import local

MOMENTUM_KEYS = ("momentum_buffer", "exp_avg")
# bitsandbytes keeps the first moment as floats in `state1`, or as 8-bit codes that are multiplied by the other two.
BITSANDBYTES_KEYS = ("state1", "absmax1", "max1")
# In these optimizers of bitsandbytes, `state1` holds squared gradients instead.
BITSANDBYTES_WITHOUT_MOMENTUM = ("adagrad", "rmsprop")


def clear_momentum(optimizers: Iterable[Optimizer]) -> None:
    """Also replaces all values of the state that are not finite with zeros."""
    for optimizer in optimizers:
        if isinstance(optimizer, torch.optim.LBFGS):
            # Its history has caused the step, and would be extended by one that the weights have not taken.
            optimizer.state.clear()
        has_momentum = getattr(optimizer, "optimizer_name", None) not in (None, *BITSANDBYTES_WITHOUT_MOMENTUM)
        keys = MOMENTUM_KEYS + (BITSANDBYTES_KEYS if has_momentum else ())
        for state in getattr(optimizer, "state", {}).values():
            for key, value in state.items() if isinstance(state, dict) else ():
                if isinstance(value, Tensor) and value.is_floating_point():
                    _clean(local(value), is_momentum=key in keys)
        clear_momentum(each for each in _attributes(optimizer) if is_optimizer(each) and each is not optimizer)


def _clean(value: Any, is_momentum: bool) -> None:
    if not hasattr(value, "__tensor_flatten__"):
        value.zero_() if is_momentum else value.nan_to_num_(0, 0, 0)
    elif is_momentum:
        # The quantized tensors of torchao support hardly any operator but this one.
        value.copy_(torch.zeros(value.shape, device=value.device))
    else:
        for part in (getattr(value, name) for name in value.__tensor_flatten__()[0]):
            if part.is_floating_point() and part.element_size() > 1:
                part.nan_to_num_(0, 0, 0)


def _attributes(optimizer: Optimizer) -> Iterator[Any]:
    """Yields what may be an inner optimizer. One that offloads its state has a dictionary of them."""
    for each in vars(optimizer).values():
        yield from each.values() if isinstance(each, dict) else [each]
