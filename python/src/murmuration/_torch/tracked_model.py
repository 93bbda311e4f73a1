"""Follows a model's tensors while the loop replaces, unfreezes or edits them."""

from collections.abc import Sequence
from dataclasses import replace

import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from .._core.errors import changed_model_error, unfrozen_error
from .averages import MovingAverage
from .device import CPU
from .model import extra_tensors, pruning_masks, tensors_of
from .model_tensor import ModelTensor
from .samples import checksum
from .sharding.zero import shape_of


class TrackedModel:
    """The tensors of a model by name. A tensor keeps the role that it had when the peer joined."""

    def __init__(
        self, model: nn.Module, optimizers: Sequence[Optimizer], has_buffers: bool, average: MovingAverage | None = None
    ) -> None:
        self._model = model
        self._average = average
        self._has_buffers = has_buffers
        listed = self._list()
        self.tensors = {each.name: each for each in [*listed, *extra_tensors(listed, optimizers)]}
        self._formats = {each.name: each.format for each in self.tensors.values() if each.role == "trainable"}
        self._signature = self._current_signature()
        # Only a gradient that appears later shows that a frozen tensor is being trained.
        self._had_gradient = {each.name for each in listed if each.role == "frozen" and each.tensor.grad is not None}
        self._checksums: dict[str, int] = {}
        self._classify()

    @property
    def device(self) -> torch.device:
        """The first accelerator that holds trainable tensors, or else the CPU."""
        return next((each.tensor.device for each in self.trainable if each.tensor.device != CPU), CPU)

    @property
    def is_sharded(self) -> bool:
        return any(each.is_sharded for each in self.tensors.values())

    def named(self, names: Sequence[str]) -> list[ModelTensor]:
        return [self.tensors[name] for name in names]

    def owns_any(self, parameters: Sequence[Tensor]) -> bool:
        """Returns whether the model has any of these parameters now, even if they are newer than the last sync."""
        return not {id(each) for each in parameters}.isdisjoint(map(id, self._model.parameters()))

    def remember(self) -> None:
        """Records the values of the tensors that are not trainable, so that `changed` can compare with them."""
        self._checksums = {each.name: checksum(each.data) for each in self.untrained}

    def changed(self) -> list[str]:
        """Returns the names of the tensors that are not trainable, and are new or have changed. Reads all of them."""
        return [each.name for each in self.untrained if checksum(each.data) != self._checksums.get(each.name)]

    def state_tensors(self, only_changed: bool) -> dict[str, Tensor]:
        """Returns the values of the whole tensors that are not trainable, including averages and local buffers."""
        untrained = [each for each in [*self._list(), *self._extras()] if each.name not in self._formats]
        whole = {each.name: each.data for each in untrained if not each.is_sharded}
        return {
            name: each
            for name, each in whole.items()
            if not only_changed or checksum(each) != self._checksums.get(name)
        }

    def require_untrained(self, changed: Sequence[str]) -> None:
        """Raises an error if one of these tensors has changed because it was unfrozen."""
        for each in self.named(changed):
            if each.is_parameter and each.tensor.requires_grad:
                raise unfrozen_error(each.name)

    def refresh(self, is_last: bool, needs_buffers: bool = False, keeps_best: bool = False) -> None:
        """Follows parameters that were replaced. Raises an error if the loop trains what the swarm cannot share."""
        if is_last or needs_buffers or self._current_signature() != self._signature:
            listed = self._list()
            for each in listed:
                self._require_compatible(each, is_last)
            extras = self._extras() if is_last or keeps_best else []
            self.tensors = {each.name: each for each in [*self.trainable, *listed, *extras]}
            self._signature = self._current_signature()
            self._classify()
        for each in self._frozen:
            if each.tensor.grad is not None:
                raise unfrozen_error(each.name)

    def _list(self) -> list[ModelTensor]:
        return [each for each in tensors_of(self._model) if self._has_buffers or each.role != "buffer"]

    def _extras(self) -> list[ModelTensor]:
        """Peers do not compare these when they join, so they appear only in a best model, and at the end."""
        averages = [] if self._average is None else self._average.tensors("buffer" if self._has_buffers else "local")
        buffers = [] if self._has_buffers else [each for each in tensors_of(self._model) if each.role == "buffer"]
        return [*averages, *(replace(each, role="local") for each in buffers), *pruning_masks(self._model)]

    def _classify(self) -> None:
        self.trainable = [each for each in self.tensors.values() if each.name in self._formats]
        self.untrained = [each for each in self.tensors.values() if each.name not in self._formats]
        self.parameter_ids = frozenset(id(each.tensor) for each in self.tensors.values() if each.is_parameter)
        self._frozen = [each for each in self.untrained if each.is_parameter and each.name not in self._had_gradient]

    def _current_signature(self) -> list[tuple[object, ...]]:
        return [(id(each), shape_of(each), each.dtype) for each in self._model.parameters()]

    def _require_compatible(self, each: ModelTensor, is_last: bool) -> None:
        if each.name not in self._formats:
            if each.name not in self.tensors and each.role == "trainable":
                raise changed_model_error(f"{each.name} was added after this peer joined", "build the whole model")
            return
        shape, dtype = self._formats[each.name]
        if each.shape != shape:
            raise changed_model_error(f"{each.name} was resized after this peer joined", "resize it")
        # Each sync would publish the rounding as if it were a step.
        if each.data.dtype != dtype and not is_last:
            raise changed_model_error(
                f"{each.name} was cast to {each.data.dtype} after this peer joined", "cast the model"
            )
