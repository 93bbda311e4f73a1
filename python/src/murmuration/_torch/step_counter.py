"""Decides which optimizer steps are steps of the loop, whichever optimizer takes them."""

from __future__ import annotations

import collections
import functools
import inspect
import os
import traceback
import types
from collections.abc import Callable, Sequence
from typing import Any

import torch
from torch.optim import Optimizer
from torch.optim.optimizer import register_optimizer_step_post_hook, register_optimizer_step_pre_hook

from .._core.logging import warn
from .._core.once import once
from . import departures
from .device import is_capturing
from .loop_state import LoopState
from .manual_steps import ManualSteps
from .model import parameters_of
from .step_size import StepSize
from .tracked_model import TrackedModel

# Another optimizer is counted instead once it has taken this many steps in a row. One that trains other parameters
# waits longer, because a GAN's critic may take 100 steps for each of the generator.
REPLACEMENT_STEPS = 2
OTHER_PARAMETERS_STEPS = 128

_LINEAR = (torch.optim.SGD, torch.optim.ASGD)
_listeners: list[StepCounter] = []


class StepCounter:
    """Counts the steps of the last of the given optimizers, or of the one that the loop uses in its place."""

    def __init__(
        self,
        model: TrackedModel,
        optimizers: Sequence[Optimizer],
        step_size: StepSize,
        on_optimizer: Callable[[Optimizer], None],
        on_other_optimizer: Callable[[Optimizer], None],
        on_manual_update: Callable[[], None],
        on_steps: Callable[[int], None],
    ) -> None:
        """Calls `on_optimizer` or `on_manual_update` after each update, and then `on_steps` if it counts as a step."""
        self.is_manual = False
        """Whether the loop counts its steps itself."""
        self.has_started = self.has_counted = False
        self.step_size = step_size
        self.loop_state: LoopState | None = None
        self._manual_steps = ManualSteps(step_size)
        self._has_optimizer_stepped = False
        self._model = model
        self._given = optimizers
        self._counted = optimizers[-1] if optimizers else None
        self._on_optimizer = on_optimizer
        self._on_other_optimizer = on_other_optimizer
        self._on_manual_update = on_manual_update
        self._on_steps = on_steps
        # Keyed by the parameters, because a loop may create an optimizer for every step.
        self._uncounted: collections.Counter[frozenset[int]] = collections.Counter()
        self._is_linear = all(map(_is_linear, optimizers))
        self._recent_kinds: set[bool] = set()

    def start(self) -> None:
        _install_hook()
        for optimizer in self._given:
            _add_hook_to_wrapper(optimizer)
        _listeners.append(self)
        self.has_started = True
        if not self._given:
            self._manual_steps.expect_step()

    def stop(self) -> None:
        self._manual_steps.cancel()
        if self in _listeners:
            _listeners.remove(self)
            for optimizer in self._given:
                _remove_hook_from_wrapper(optimizer)

    def take_kind(self) -> str:
        """Returns `linear` if all steps since the last call were proportional to the gradient, or else `adaptive`."""
        if self._recent_kinds:
            self._is_linear = all(self._recent_kinds)
            self._recent_kinds.clear()
        return "linear" if self._is_linear else "adaptive"

    def before_step(self, optimizer: Optimizer) -> None:
        if self._updates_model(optimizer):
            self._manual_steps.cancel()
            if self.loop_state is not None and not self.loop_state.admit_step(optimizer):
                return
            self._has_optimizer_stepped = True
            self.step_size.before_step()

    def after_step(self, optimizer: Optimizer) -> None:
        if not self._updates_model(optimizer):
            self._on_other_optimizer(optimizer)
            return
        if self._ignores_step(is_over=not self.is_manual and self._counted in (optimizer, None)):
            return
        steps = 1 if optimizer is self._counted else self._consider(optimizer)
        self.step_size.after_step(optimizer)
        self._recent_kinds.add(_is_linear(optimizer))
        self._on_optimizer(optimizer)
        if steps > 0 and not self.is_manual:
            self._uncounted.clear()
            self.has_counted = True
            self._on_steps(steps)

    def step_manually(self) -> None:
        """Ends a step that the loop counts itself."""
        if self._ignores_step(is_over=True):
            self.is_manual = True
            return
        is_counted = self.has_counted and not self.is_manual
        self.is_manual = True
        self._manual_steps.end_step()
        if not self._has_optimizer_stepped:
            self._on_manual_update()
            self._manual_steps.expect_step()
        self._has_optimizer_stepped = False
        if not is_counted:
            self._on_steps(1)

    def _ignores_step(self, is_over: bool) -> bool:
        if self.loop_state is None or not self.loop_state.ignores_step:
            return False
        self.loop_state.ignores_step = not is_over
        return True

    def _updates_model(self, optimizer: Optimizer) -> bool:
        if optimizer is self._counted:
            return True
        parameters = parameters_of(optimizer)
        return not self._model.parameter_ids.isdisjoint(map(id, parameters)) or self._model.owns_any(parameters)

    def _consider(self, optimizer: Optimizer) -> int:
        """Returns the number of steps to count for an optimizer that is not the counted one, and may switch to it."""
        parameters = self._model.parameter_ids.intersection(map(id, parameters_of(optimizer)))
        self._uncounted[parameters] += 1
        if self._counted is not None:
            is_replacement = not parameters or not parameters.isdisjoint(map(id, parameters_of(self._counted)))
            if self._uncounted[parameters] < (REPLACEMENT_STEPS if is_replacement else OTHER_PARAMETERS_STEPS):
                return 0
        if self._counted is None and len(parameters) < len(parameters_of(optimizer)):
            warn("the optimizer also updates parameters outside the model; to share those, pass it to join")
        self._counted = optimizer
        return self._uncounted.pop(parameters)


def _is_linear(optimizer: Optimizer) -> bool:
    is_zero = type(optimizer).__module__.startswith("deepspeed.runtime")
    return isinstance(getattr(optimizer, "optimizer", None) if is_zero else optimizer, _LINEAR)


@once
def _install_hook() -> None:
    """Registers the hooks for good, because PyTorch fails if a hook is removed while another thread is stepping."""
    register_optimizer_step_post_hook(torch.compiler.disable(_dispatch))  # type: ignore[no-untyped-call]
    register_optimizer_step_pre_hook(torch.compiler.disable(_dispatch_before))  # type: ignore[no-untyped-call]
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=_listeners.clear)


def _add_hook_to_wrapper(optimizer: Any) -> None:
    """A wrapper that runs no hooks may change the weights after its inner step, so the sync has to wait for it."""
    if not getattr(optimizer.step, "hooked", False) and "step" not in vars(optimizer):
        optimizer.step = types.MethodType(_step_with_hook, optimizer)


def _remove_hook_from_wrapper(optimizer: Any) -> None:
    if getattr(vars(optimizer).get("step"), "__func__", None) is _step_with_hook:
        del optimizer.step


def _step_with_hook(optimizer: Any, *args: Any, **kwargs: Any) -> Any:
    _dispatch_before(optimizer)
    result = type(optimizer).step(optimizer, *args, **kwargs)
    # Under Opacus's `BatchMemoryManager`, most calls only accumulate gradients.
    if not getattr(optimizer, "_is_last_step_skipped", False):
        _dispatch(optimizer)
    return result


def _dispatch_before(optimizer: Optimizer, *_: object) -> None:
    departures.before_step(optimizer)
    if _listeners and not _is_nested() and not is_capturing():
        for listener in tuple(_listeners):
            listener.before_step(optimizer)


def _dispatch(optimizer: Optimizer, *_: object) -> None:
    if not _listeners or _is_nested() or is_capturing():
        return
    for listener in tuple(_listeners):
        listener.after_step(optimizer)


def _is_nested() -> bool:
    """Returns whether the current step runs inside that of another optimizer, which has yet to write the weights."""
    codes = (frame.f_code for frame, _ in traceback.walk_stack(inspect.currentframe()))
    return sum(code is _hook_runner() or code is _step_with_hook.__code__ for code in codes) > 1


@functools.cache
def _hook_runner() -> object:
    """Returns the code of the wrapper that runs the hooks of every optimizer's `step`."""
    return Optimizer.profile_hook_step(lambda: None).__code__
