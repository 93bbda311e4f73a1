"""Measures how far each step moves the weights, so that the peer can tell a bad step from an edit."""

from collections.abc import Sequence

import torch
from torch import Tensor
from torch.optim import Optimizer

from .._core.samples import MEASURED_TENSORS, MEASURED_VALUES, MIN_WEIGHT_SCALE, spread
from .load_detector import LoadDetector
from .model_tensor import ModelTensor
from .samples import positions
from .tracked_model import TrackedModel
from .views import storage_of

# A manual step may include an edit, such as pruning or loading a checkpoint. Such edits hardly raise the norm of the
# weights, so a manual step is reported in full only if it raises the norm by this factor, as in `step-monitor.ts`.
GROWTH_FACTOR = 1.5
# Other manual steps are clamped to this relative size. The sidecar discards no isolated step below 0.1.
EDIT_SIZE = 1 / 16


class StepSize:
    """Samples a few tensors around each step. It never waits for the device."""

    def __init__(self, model: TrackedModel, is_enabled: bool) -> None:
        self.loads = LoadDetector(model)
        self._is_enabled = is_enabled
        self._model = model
        self._trainable: Sequence[ModelTensor] = ()
        self._chosen: Sequence[ModelTensor] = ()
        self._before: Tensor | None = None
        self._largest: Tensor | None = None
        self._has_grown: Tensor | bool = False

    def before_step(self) -> None:
        if self._is_enabled:
            self._before = self._sample()
            self.loads.before_step(self._before)

    def after_step(self, optimizer: Optimizer | None = None) -> None:
        """`optimizer` is None for a manual step."""
        before, self._before = self._before, None
        if before is None:
            return
        weights = before.norm(dim=1).clamp_min_(MIN_WEIGHT_SCALE * MEASURED_VALUES**0.5)
        after = self._sample()
        norms = (after - before).norm(dim=1)
        self.loads.after_step(after, norms)
        # The lengths of Newton steps vary too much to tell a bad one by its length.
        if isinstance(optimizer, torch.optim.LBFGS):
            return
        # The peer finds weights that are not finite by itself, and names their tensor.
        size = (norms / weights).nan_to_num_(0).max()
        if optimizer is None:
            # Large steps that follow a bad one are its momentum, so they are not clamped either.
            self._has_grown = (after.norm() > GROWTH_FACTOR * weights.norm()) | ((size > EDIT_SIZE) & self._has_grown)
            size = size.where(self._has_grown, size.clamp_max(EDIT_SIZE))
        self._largest = size if self._largest is None else torch.maximum(self._largest, size)

    def after_sync(self) -> None:
        """Call whenever the swarm has changed the weights, beginning with the join."""
        if self._is_enabled:
            self.loads.remember(self._sample())

    def take(self) -> Tensor | None:
        """Returns the largest step since the last call, relative to the weights, or None if none was measured."""
        largest, self._largest = self._largest, None
        return largest

    def measured_parameters(self) -> list[Tensor]:
        """Returns the sampled parameters, or none if they are sharded, which moves them during a backward pass."""
        return [each.tensor for each in self._choose()] if self._is_enabled and not self._model.is_sharded else []

    def _choose(self) -> Sequence[ModelTensor]:
        if self._trainable is not self._model.trainable:
            self._trainable = self._model.trainable
            tensors = [each for each in self._trainable if each.data.numel() > 0]
            # A bias hardly reacts to the scale of the inputs, and a rare row of an embedding takes rare, large steps.
            layers = [each for each in tensors if each.output_axis is not None]
            matrices = [each for each in tensors if len(each.shape) > 1]
            self._chosen = spread(layers or matrices or tensors, MEASURED_TENSORS)
        return self._chosen

    def _sample(self) -> Tensor:
        vectors = [storage_of(each.data) for each in self._choose()]
        parts = [vector.index_select(0, positions(len(vector), vector.device)) for vector in vectors]
        return torch.stack([part.to(parts[0].device) for part in parts]).float()
