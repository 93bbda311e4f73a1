"""The weights of a PyTorch model, as the core of the client sees them."""

import contextlib
import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import torch
from torch import Tensor
from torch.optim import Optimizer

from .._core.concatenation import Slice
from .._core.samples import PROBE_VALUES, probe_positions, spread
from .._core.weights import Change, GradientRows, Partition, Region
from .control_variates import ControlVariates
from .device import CPU, Readback, Stopwatch, stream_module, synchronize
from .gradient_rows import GradientStage, sample_gradients
from .group import Group
from .layout import Layout
from .model_tensor import ModelTensor, local
from .momentum import clear_momentum
from .overwrite_check import OverwriteCheck
from .regions import ModelRegion, concatenate
from .samples import checksum, sample
from .sharding.shards import ShardedLayout
from .staging import Stage
from .step_size import StepSize
from .touched_rows import RowSelection, TouchedRows
from .tracked_model import TrackedModel
from .weight_copies import WeightCopies


class TorchWeights:
    """Implements `Weights`, which documents the methods."""

    framework = "pytorch"

    def __init__(
        self, model: TrackedModel, group: Group, optimizers: Sequence[Optimizer], kind_of_steps: Callable[[], str]
    ) -> None:
        self._model = model
        self._group = group
        self._kind_of_steps = kind_of_steps
        self.layout = ShardedLayout(model, group) if model.is_sharded else Layout(model, group)
        self.copies = WeightCopies(model, optimizers)
        self.stopwatch = Stopwatch(model.device)
        self.step_size = StepSize(model, is_enabled=group.is_leader)
        self.rows = TouchedRows()
        self.is_accelerated = model.device != CPU
        # An accelerator works behind the host, so the next sync begins before the last has ended.
        is_pinned = stream_module(model.device) is not None
        self.stages = [Stage(self.layout, model.device) for _ in range(1 + self.is_accelerated)]
        self.prefetch = self._prefetch if self.is_accelerated and not is_pinned else None
        self._gradient_stages = [GradientStage(is_pinned) for _ in self.stages]
        self._overwrites = OverwriteCheck(model, copies_block=self.prefetch is not None)
        self.variates: ControlVariates | None = None
        self.has_own_batches: Callable[[], bool] | None = None
        """Set if the peer was reseeded after its first step. It can answer only after the second."""
        self._syncs = 0
        self._first_gradient: Callable[[], list[float]] = list
        self._trainable = concatenate([])
        self._indices: dict[str, int] = {}

    def describe(self, is_end: bool) -> list[dict[str, Any]]:
        tensors = self._model.untrained if is_end else list(self._model.tensors.values())
        probes = self._probes_of([each for each in tensors if each.is_sharded and each.role != "trainable"])
        return [each.describe(probes.get(each.name)) for each in tensors]

    def changed(self) -> list[str]:
        changed = self.layout.changed()
        self._model.require_untrained(changed)
        return changed

    def region(self, names: Sequence[str]) -> Region:
        return ModelRegion(self._model.named(names), self.layout)

    def first_gradient(self) -> Callable[[], list[float]]:
        self._syncs += 1
        if self._syncs == 1:
            self._first_gradient = self._read_gradient()
            # After a gradient of zeros, the peers wait for the next sync to compare theirs.
            return self._first_gradient if self.has_own_batches is None else lambda: [0.0]
        is_still_shared = self._syncs == 2 and self.has_own_batches is not None and not self.has_own_batches()
        return self._first_gradient if is_still_shared else list

    def gradient_rows(self, stage: int, partition: Partition | None) -> GradientRows:
        names = self._trainable.names if partition is None else [each.name for each in self._slices_of(partition)]
        tensors = {self._indices[name]: self._model.tensors[name].tensor for name in names}
        gradients = self._gradient_stages[stage].download(sample_gradients(self.copies.optimizers, tensors))
        if partition is None:
            self._gradient_stages[stage].wait()
        return gradients

    def start(self, order: Sequence[str]) -> None:
        self._trainable = concatenate(self._model.named(order))
        self._indices = {name: index for index, name in enumerate(order)}
        self.layout.spread(list(self._model.tensors))
        self.layout.remember()
        if not self._model.is_sharded and not any(each.tensor.is_complex() for each in self._model.trainable):
            self.variates = ControlVariates([each.tensor for each in self._model.named(order)])

    def refresh(self, keeps_best: bool) -> None:
        self._model.refresh(is_last=False, needs_buffers=True, keeps_best=keeps_best)

    def checksum(self, name: str) -> int:
        return checksum(self._model.tensors[name].data)

    def check(self, is_last: bool, waits: bool) -> None:
        self._model.refresh(is_last)
        self._overwrites.check(waits)

    @contextlib.contextmanager
    def changing(self, is_last: bool) -> Iterator[None]:
        with self.copies.averaged() if is_last else self._overwrites.syncing(), self.copies.following():
            yield
        self.step_size.after_sync()

    def spread(self, names: Sequence[str]) -> None:
        self.layout.spread([*dict.fromkeys([*self._trainable.names, *names])])

    def snapshot(self, stage: int, partition: Partition | None, allows_rows: bool = False) -> bool:
        slices, step_size = self._slices_of(partition), None if partition is None else self.step_size.take()
        if self._group.is_leader:
            devices = dict.fromkeys(each.tensor.device for each in self._model.trainable)
            selections = self._take_rows(slices)
            self.stages[stage].selections = selections if allows_rows and step_size is not None else {}
            self.stages[stage].snapshot(slices, step_size, devices)
        else:
            for _, run in self.layout.runs(slices):
                self.layout.read(run, None)
        self._overwrites.send()
        return step_size is not None

    def apply(self, stage: int, change: Change) -> None:
        slices = self._slices_of(change["partition"])
        if self._group.is_leader:
            self.stages[stage].correct(slices)
        else:
            for _, run in self.layout.runs(slices):
                self.layout.add(run, None)
        self._add_entries(self.stages[stage], change["pieces"])

    def synchronize(self) -> None:
        if self.is_accelerated:
            synchronize(self._model.device)

    def learning_rate(self, waits: bool) -> float | None:
        rates = [group.get("lr") for each in self.copies.optimizers for group in each.param_groups]
        readable = (rate for rate in rates if rate is not None and (waits or getattr(rate, "is_cpu", True)))
        return max((float(rate) for rate in readable if math.isfinite(rate)), default=None)

    def take_load(self) -> bool:
        has_loaded, self.step_size.loads.has_loaded = self.step_size.loads.has_loaded, False
        return has_loaded

    def take_step_size(self) -> float | None:
        step_size = self.step_size.take()
        return None if step_size is None else float(step_size)

    def take_optimizer_kind(self) -> str:
        return self._kind_of_steps()

    def clear_momentum(self) -> None:
        clear_momentum(self.copies.optimizers)

    def _read_gradient(self) -> Callable[[], list[float]]:
        gradients = (each.tensor.grad for each in self._model.named(self._trainable.names))
        dense = [
            local(each) for each in gradients if each is not None and each.is_floating_point() and not each.is_sparse
        ]
        if not dense:
            return list
        values = sample(spread(dense)).nan_to_num(0, 0, 0)
        # The thread of the stream must not be the one that frees pinned memory.
        self._gradient = Readback(len(values), values.device)
        self._gradient.start(values)
        return self._gradient.result

    def _prefetch(self, stage: int, change: Change) -> None:
        pieces = change["pieces"]
        devices = {self._model.tensors[self._trainable.names[index]].tensor.device for index, _ in pieces}
        self.stages[stage].prefetch(self._slices_of(change["partition"]), devices, sum(count for _, count in pieces))

    def _take_rows(self, slices: Sequence[Slice]) -> dict[str, RowSelection]:
        if self._group.is_distributed or self.is_accelerated:
            return {}
        tensors = self._model.tensors
        taken = {
            name: self.rows.take(self._indices[name], tensors[name].tensor, low, high) for name, low, high in slices
        }
        return {name: each for name, each in taken.items() if each is not None}

    def _slices_of(self, partition: Partition | None) -> list[Slice]:
        return [] if partition is None else list(self._trainable.slices(partition["low"], partition["high"]))

    def _add_entries(self, stage: Stage, pieces: Sequence[tuple[int, int]]) -> None:
        """Moves all entries to a device at once, and adds them with one kernel per tensor."""
        total, at = sum(count for _, count in pieces), 0
        batches: dict[torch.device, tuple[Tensor, dict[torch.dtype, Tensor]]] = {}
        for index, count in pieces:
            each = self._model.tensors[self._trainable.names[index]]
            device, dtype = each.tensor.device, each.data.dtype
            if device not in batches:
                indices, values = self._shared_entries(stage, device, total)
                batches[device] = indices, {torch.float32: values}
            indices, by_dtype = batches[device]
            # The peer has rounded each value to its tensor's precision.
            if dtype not in by_dtype:
                by_dtype[dtype] = by_dtype[torch.float32].to(dtype)
            self.layout.add_entries(each.name, indices[at : at + count], by_dtype[dtype][at : at + count])
            at += count

    def _shared_entries(self, stage: Stage, device: torch.device, count: int) -> tuple[Tensor, Tensor]:
        if self._group.is_leader:
            indices, values = stage.entries_on(device, count)
        else:
            indices, values = (torch.empty(count, dtype=each, device=device) for each in (torch.int32, torch.float32))
        self._group.share(indices)
        self._group.share(values)
        return indices, values

    def _probes_of(self, tensors: Sequence[ModelTensor]) -> dict[str, list[float]]:
        """Reads the probes of frozen tensors that are spread over the ranks."""
        slices = [Slice(each.name, at, at + 1) for each in tensors for at in probe_positions(each.size)]
        values = torch.empty(len(slices), dtype=torch.float32, device=CPU)
        if slices:
            self.layout.fetch(slices, values)
        parts = torch.split(values.nan_to_num(0, 0, 0), [min(PROBE_VALUES, each.size) for each in tensors])
        return {each.name: part.tolist() for each, part in zip(tensors, parts)}
