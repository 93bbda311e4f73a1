"""Tells a load of other weights, as with `load_state_dict`, from the small or regular edits that some loops make."""

import collections

import torch
from torch import Tensor

from .device import CPU
from .tracked_model import TrackedModel

# A load moves some tensor this many times as far as its last step did.
STEP_FACTOR = 2
# This many edits within so many steps belong to the loop's method, such as a weight constraint or Lookahead.
REGULAR_EDITS = 4
REGULAR_STEPS = 64


class LoadDetector:
    """It compares samples of the weights, which have one row per tensor, between the end of a step and the next one."""

    def __init__(self, model: TrackedModel) -> None:
        self.has_loaded = False
        self._model = model
        self._sample: Tensor | None = None
        self._versions: list[int] = []
        self._step_norms: Tensor | None = None
        self._steps = 0
        self._edits: collections.deque[int] = collections.deque(maxlen=REGULAR_EDITS)

    def before_step(self, sample: Tensor) -> None:
        self._steps += 1
        if self._sample is None or self._sample.device != sample.device:
            return
        # Reading from an accelerator waits for it, so PyTorch's version counters have to suggest an edit first.
        is_edited = self._is_far(sample) if sample.device == CPU else self._current_versions() != self._versions
        if is_edited:
            self._edits.append(self._steps)
            is_regular = len(self._edits) == REGULAR_EDITS and self._steps - self._edits[0] < REGULAR_STEPS
            self.has_loaded |= not is_regular and self._is_far(sample)

    def after_step(self, sample: Tensor, norms: Tensor) -> None:
        """Takes the norm of the step for each row. With several optimizers, a step leaves some tensors unchanged."""
        earlier = self._step_norms
        self._step_norms = norms if earlier is None else norms.where(norms > 0, earlier.to(norms.device))
        self.remember(sample)

    def remember(self, sample: Tensor) -> None:
        """Takes the weights from which the next step should begin."""
        self._sample = sample
        if sample.device != CPU:
            self._versions = self._current_versions()

    def _is_far(self, sample: Tensor) -> bool:
        assert self._sample is not None
        if sample.device == CPU and torch.equal(sample, self._sample):
            return False
        limits = 0 if self._step_norms is None else STEP_FACTOR * self._step_norms
        return bool(((sample - self._sample).norm(dim=1) > limits).any())

    def _current_versions(self) -> list[int]:
        return [each.tensor._version for each in self._model.trainable]
