"""Corrects the gradients just before the innermost optimizer uses them: after clipping, and after Opacus's noise."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.optim import Optimizer
from torch.optim.optimizer import register_optimizer_step_pre_hook

from .._core.once import once
from .control_variates import ControlVariates
from .device import is_capturing
from .model import is_optimizer, parameters_of

Arguments = tuple[tuple[Any, ...], dict[str, Any]]

_hooks: list[GradientHook] = []


class GradientHook:
    def __init__(self, variates: ControlVariates) -> None:
        self.variates = variates
        # The step of a subclass runs the hooks again when it calls that of its base.
        self._corrected: set[Tensor] = set()
        _install()
        _hooks.append(self)

    def remove(self) -> None:
        if self in _hooks:
            _hooks.remove(self)

    def correct(self, optimizer: Optimizer) -> None:
        parameters = [each for each in parameters_of(optimizer) if each not in self._corrected]
        self._corrected.update(parameters)
        # `GradScaler` leaves the unscaling, and the skipping after an overflow, to a fused optimizer.
        self.variates.correct(parameters, getattr(optimizer, "grad_scale", None), getattr(optimizer, "found_inf", None))

    def after_step(self) -> None:
        self._corrected = set()


@once
def _install() -> None:
    register_optimizer_step_pre_hook(torch.compiler.disable(_before_step))  # type: ignore[no-untyped-call]
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=_hooks.clear)


def _before_step(optimizer: Optimizer, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Arguments | None:
    hooks = [each for each in _hooks if each.variates.is_active]
    # A CUDA graph would replay one correction forever, and a line search needs the gradient of its own loss.
    if not hooks or is_capturing() or isinstance(optimizer, torch.optim.LBFGS):
        return None
    if any(map(is_optimizer, vars(optimizer).values())):
        return None

    def corrected(closure: Callable[[], Any]) -> Any:
        loss = closure()
        for hook in hooks:
            hook.correct(optimizer)
        return loss

    if callable(kwargs.get("closure")):
        return args, {**kwargs, "closure": functools.partial(corrected, kwargs["closure"])}
    if len(args) > 1 and callable(args[1]):
        return (args[0], functools.partial(corrected, args[1]), *args[2:]), kwargs
    corrected(lambda: None)
    return None
