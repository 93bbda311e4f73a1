"""Measures the steps of a loop that updates the weights itself, so that its edits do not count as bad steps."""

import torch
from torch import Tensor
from torch.utils.hooks import RemovableHandle, unserializable_hook

from .device import is_capturing
from .step_size import StepSize


class ManualSteps:
    """A step lasts from the first gradient until `swarm.step()`. Without a backward pass, it stays unmeasured."""

    def __init__(self, step_size: StepSize) -> None:
        self._has_begun = False

        def begin_step(_: Tensor) -> None:
            if not self._has_begun and not is_capturing():
                self._has_begun = True
                step_size.before_step()

        self._step_size = step_size
        self._hook = unserializable_hook(torch.compiler.disable(begin_step))  # type: ignore[no-untyped-call]
        self._handles: list[RemovableHandle] = []

    def expect_step(self) -> None:
        self.cancel()
        parameters = (each for each in self._step_size.measured_parameters() if each.requires_grad)
        self._handles = [each.register_hook(self._hook) for each in parameters]  # type: ignore[no-untyped-call]

    def end_step(self) -> None:
        if self._has_begun:
            self._step_size.after_step()
        self.cancel()

    def cancel(self) -> None:
        self._has_begun = False
        while self._handles:
            self._handles.pop().remove()
