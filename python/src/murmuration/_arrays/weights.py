"""The arrays of a model, as the core of the client sees them."""

import contextlib
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from .._core.concatenation import Concatenation, Slice
from .._core.errors import changed_model_error, unfrozen_error
from .._core.weights import Change, GradientRows, Partition, Region
from .backend import Backend, Floats, Model, Role
from .control_variates import ControlVariates
from .layout import Layout
from .regions import ModelRegion
from .staging import Stage, vector_of
from .step_monitor import StepMonitor
from .stopwatch import Stopwatch
from .tensor import LARGE_VALUES, SharedTensor, format_of, share_array

# Peers do not compare these when they join, so they appear only in a best model, and at the end.
EXTRA_ROLES = ("average", "local")


class ArrayWeights:
    """Implements `Weights`, which documents the methods. A tensor keeps the role that it had when the peer joined."""

    is_accelerated = False
    prefetch = None

    def __init__(
        self,
        backend: Backend,
        model: Model,
        layout: Layout | None,
        has_buffers: bool,
        quantized: Sequence[dict[str, Any]] = (),
    ) -> None:
        """`quantized` describes the weights that peers compare when they join, but never copy."""
        self._quantized = quantized
        self.framework = backend.name
        self.stages = [Stage()]
        self._backend = backend
        self._model = model
        self._needs_warm_up = backend.compiles
        self._layout = layout
        self._has_buffers = has_buffers
        self._by_key = {key: self._share(key, *each) for key, each in self._arrays(has_extras=False).items()}
        self.variates = ControlVariates([])
        self._trainable = Concatenation({})
        self._by_name = {each.name: each for each in self.trainable}
        self._checksums: dict[str, int] = {}
        self._monitor = StepMonitor(self.trainable, model.sync_hint)
        self.stopwatch = Stopwatch(self._monitor.wait)

    @property
    def trainable(self) -> list[SharedTensor]:
        return [each for each in self._by_key.values() if each.role == "trainable"]

    def after_step(self) -> None:
        self._rebind(is_last=False)
        # Only now do the arrays have the placement that the loop's step gives them.
        if self._needs_warm_up:
            self._needs_warm_up = False
            for each in self.trainable:
                if each.size > 0:
                    each.warm_up()
        self._monitor.after_step()

    def store(self) -> None:
        """Gives the model the arrays that have changed. They are no longer private then."""
        modified = [each for each in self._by_key.values() if each.is_modified]
        if modified:
            self._model.store({each.key: each.array for each in modified})
        for each in modified:
            each.is_modified = False

    def describe(self, is_end: bool) -> list[dict[str, Any]]:
        if is_end:
            return [each.describe() for each in self._untrained]
        return [*(each.describe() for each in self._by_key.values()), *self._quantized]

    def changed(self) -> list[str]:
        return [each.name for each in self._untrained if each.checksum() != self._checksums.get(each.name)]

    def changed_buffers(self) -> dict[str, Floats]:
        """Returns the values of the arrays in `changed`, and of the buffers that this peer keeps for itself."""
        changed = set(self.changed())
        return {
            each.name: each.to_host()
            for each in self._with_local_buffers()
            if each.name in changed or each.role == "local"
        }

    def untrained_arrays(self) -> list[Any]:
        return [each.array for each in self._with_local_buffers()]

    def restore_buffers(self, values: Mapping[str, Floats]) -> None:
        tensors = [each for each in self._with_local_buffers() if each.name in values]
        for each in tensors:
            if len(values[each.name]) == each.size:
                each.from_host(values[each.name])
        if tensors:
            self._model.store({each.key: each.array for each in tensors})
        for each in tensors:
            each.is_modified = False

    def region(self, names: Sequence[str]) -> Region:
        by_name = {each.name: each for each in self._by_key.values()}
        return ModelRegion([by_name[name] for name in names], self._release)

    def first_gradient(self) -> Callable[[], list[float]]:
        """The peer compares the first steps instead."""
        return list

    def gradient_rows(self, stage: int, partition: Partition | None) -> GradientRows:
        """These clients do not see the optimizer's state."""
        return []

    def start(self, order: Sequence[str]) -> None:
        self._trainable = Concatenation({name: self._by_name[name].size for name in order})
        self._checksums = {each.name: each.checksum() for each in self._untrained}
        self.variates = ControlVariates([self._by_name[name] for name in order])

    def refresh(self, keeps_best: bool) -> None:
        self._rebind(is_last=False, has_extras=keeps_best)

    def checksum(self, name: str) -> int:
        return next(each for each in self._by_key.values() if each.name == name).checksum()

    def check(self, is_last: bool, waits: bool) -> None:
        if is_last:
            self._rebind(is_last, has_extras=True)

    @contextlib.contextmanager
    def changing(self, is_last: bool) -> Iterator[None]:
        try:
            yield
            self._monitor.after_sync()
        finally:
            self.store()

    def spread(self, names: Sequence[str]) -> None:
        self.store()

    def snapshot(self, stage: int, partition: Partition | None, allows_rows: bool = False) -> bool:
        parts = [part for name, low, high in self._slices_of(partition) for part in self._by_name[name].read(low, high)]
        step_size = None if partition is None else self._monitor.take()
        self.stages[stage].snapshot(parts, step_size or float)
        return step_size is not None

    def apply(self, stage: int, change: Change) -> None:
        staged, slices = self.stages[stage], self._slices_of(change["partition"])
        correction = vector_of(staged.dense)
        for name, low, high in slices:
            # MLX makes several copies of what it adds at once.
            for first in range(low, high, LARGE_VALUES):
                part, correction = np.split(correction, [min(LARGE_VALUES, high - first)])
                self._by_name[name].add(first, part)
                self._release(self._by_name[name])
        indices, values = vector_of(staged.indices, np.int32), vector_of(staged.values)
        for index, count in change["pieces"]:
            tensor = self._by_name[self._trainable.names[index]]
            tensor.add_entries(indices[:count], values[:count])
            self._release(tensor)
            indices, values = indices[count:], values[count:]

    def synchronize(self) -> None:
        self._monitor.wait()

    def learning_rate(self, waits: bool) -> float | None:
        rate = self._model.learning_rate()
        return rate if rate is not None and math.isfinite(rate) else None

    def take_load(self) -> bool:
        """These clients see the weights only after a step."""
        return False

    def take_step_size(self) -> float | None:
        step_size = self._monitor.take()
        return None if step_size is None else step_size()

    def take_optimizer_kind(self) -> str:
        return "linear" if self._model.is_linear else "adaptive"

    def clear_momentum(self) -> None:
        self._model.clear_momentum()

    @property
    def _untrained(self) -> list[SharedTensor]:
        return [each for each in self._by_key.values() if each.role != "trainable"]

    def _with_local_buffers(self) -> list[SharedTensor]:
        arrays = {} if self._has_buffers else self._arrays(has_extras=True)
        local = [self._share(key, array, role) for key, (array, role) in arrays.items() if role == "local"]
        return [*(each for each in self._untrained if each.role != "local"), *local]

    def _release(self, tensor: SharedTensor) -> None:
        """Lets the model free a large array before the next one is copied. The loop has yet to see the new one."""
        if tensor.size >= LARGE_VALUES:
            self._model.store({tensor.key: tensor.array})

    def _arrays(self, has_extras: bool) -> dict[str, tuple[Any, Role]]:
        arrays = {key: each for key, each in self._model.arrays().items() if each[1] != "packed"}
        if not self._has_buffers:
            arrays |= {key: (array, "local") for key, (array, role) in arrays.items() if role == "buffer"}
        return {key: each for key, each in arrays.items() if has_extras or each[1] not in EXTRA_ROLES}

    def _share(self, key: str, array: Any, role: Role) -> SharedTensor:
        return share_array(self._backend, self._model, self._layout, key, array, role)

    def _rebind(self, is_last: bool, has_extras: bool = False) -> None:
        """Takes the loop's current arrays. Raises an error if the loop trains what the swarm cannot share."""
        arrays = self._arrays(has_extras)
        self._by_key = {key: each for key, each in self._by_key.items() if each.role not in EXTRA_ROLES}
        for key in self._by_key.keys() - arrays.keys():
            raise changed_model_error(f"{key} was removed after this peer joined", "build the final model")
        for key, (array, role) in arrays.items():
            if (tensor := self._by_key.get(key)) is None:
                if role == "trainable":
                    raise changed_model_error(f"{key} was added after this peer joined", "build the whole model")
                if has_extras:
                    self._by_key[key] = self._share(key, array, role)
            elif role == "trainable" and tensor.role != "trainable":
                raise unfrozen_error(key)
            elif (now := format_of(array))[0] != tensor.format[0]:
                raise changed_model_error(f"{key} was resized after this peer joined", "resize it")
            # Each sync would publish the rounding as if it were a step.
            elif now != tensor.format and tensor.role == "trainable" and not is_last:
                raise changed_model_error(f"{key} was cast to {now[1]} after this peer joined", "cast the model")
            else:
                tensor.rebind(array)

    def _slices_of(self, partition: Partition | None) -> list[Slice]:
        return [] if partition is None else list(self._trainable.slices(partition["low"], partition["high"]))
