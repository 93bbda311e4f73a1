"""Reports the backward passes and the steps of a script."""

import contextlib
import functools
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch.optim import Optimizer
from torch.optim.optimizer import register_optimizer_step_post_hook

from . import trace


def around_backward(context: Callable[[Any], contextlib.AbstractContextManager[None]]) -> Callable[[], None]:
    """Runs each backward pass in a context, which gets the loss. Returns a function that ends this."""
    backward, is_running = torch.autograd.backward, False

    @functools.wraps(backward)
    def in_context(tensors: Any, *arguments: Any, **options: Any) -> None:
        nonlocal is_running
        # Activation checkpointing starts a pass inside another.
        if is_running:
            return backward(tensors, *arguments, **options)
        is_running = True
        try:
            with context(tensors):
                backward(tensors, *arguments, **options)
        finally:
            is_running = False

    torch.autograd.backward = in_context
    return lambda: setattr(torch.autograd, "backward", backward)


@contextlib.contextmanager
def reported_backward() -> Iterator[None]:
    trace.record("backward")
    try:
        yield
    finally:
        trace.record("backward-end")


def report_step(optimizer: Optimizer | None) -> None:
    rate = None if optimizer is None else optimizer.param_groups[0].get("lr")
    trace.record("step", learningRate=None if rate is None else float(rate))


class StepDetector:
    """Finds the steps of a script that does not name its optimizer.

    A step is the first call of an optimizer after a backward pass, so that an outer optimizer takes no time. Without
    optimizers, each backward pass is a step. Without backward passes, each call of an optimizer is one.
    """

    def __init__(self) -> None:
        self._has_optimizer = self._has_backward = self._has_gradients = False
        construct = Optimizer.__init__

        @functools.wraps(construct)
        def construct_and_note(*arguments: Any, **options: Any) -> None:
            construct(*arguments, **options)
            self._note(arguments[0])

        Optimizer.__init__ = construct_and_note  # type: ignore[method-assign]
        register_optimizer_step_post_hook(self._after_optimizer)
        around_backward(self._backward)

    def _note(self, optimizer: Optimizer) -> None:
        if not self._has_optimizer:
            sizes = [each.numel() for group in optimizer.param_groups for each in group["params"]]
            trace.record("model", parameters=sum(sizes))
        self._has_optimizer = True

    @contextlib.contextmanager
    def _backward(self, _: object) -> Iterator[None]:
        with reported_backward():
            yield
        self._has_backward = self._has_gradients = True
        if not self._has_optimizer:
            self._step(None)

    def _after_optimizer(self, optimizer: Optimizer, *_: object) -> None:
        if self._has_gradients or not self._has_backward:
            self._step(optimizer)

    def _step(self, optimizer: Optimizer | None) -> None:
        self._has_gradients = False
        report_step(optimizer)
