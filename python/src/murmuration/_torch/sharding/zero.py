"""DeepSpeed ZeRO, whose float32 master weights are synced. Each of its steps copies them to the model."""

import functools
import importlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn

from ..._core.errors import MurmurationError
from ..model_tensor import ModelTensor
from .boxes import Box


@dataclass(frozen=True, eq=False)
class ZeroTensor(ModelTensor):
    """A parameter of which each rank holds a range of the flattened values."""

    @property
    def is_sharded(self) -> bool:
        return True

    @property
    def data(self) -> Tensor:
        return self._fragment[1]

    @property
    def shape(self) -> tuple[int, ...]:
        return shape_of(self.tensor)

    @property
    def sharded_shape(self) -> tuple[int, ...]:
        return (self.size,)

    @property
    def shard(self) -> Box:
        start, values = self._fragment
        return Box((start,), (len(values),))

    @functools.cached_property
    def _fragment(self) -> tuple[int, Tensor]:
        parameter: Any = self.tensor
        if hasattr(parameter, "ds_id"):
            start = dist.get_rank(parameter.ds_process_group) * parameter.ds_tensor.numel()
            is_trained = self.role == "trainable"
            padded = _deepspeed().utils.safe_get_local_fp32_param(parameter) if is_trained else parameter.ds_tensor
            return start, padded.data[: max(0, self.size - start)]
        # Below stage 3, DeepSpeed's public functions only gather whole tensors.
        if (mapping := parameter._hp_mapping) is None:
            return 0, torch.empty(0, dtype=torch.float32, device=parameter.device)
        return mapping.lp_fragment_address.start, mapping.hp_fragment.data


def is_partitioned(parameter: Tensor) -> bool:
    return hasattr(parameter, "ds_id") or hasattr(parameter, "_hp_mapping")


def shape_of(parameter: Tensor) -> tuple[int, ...]:
    """Under stage 3, a parameter is empty while it is not in use."""
    return tuple(getattr(parameter, "ds_shape", parameter.shape))


def is_engine(model: nn.Module) -> bool:
    return any(base.__name__ == "DeepSpeedEngine" for base in type(model).__mro__)


def optimizer_of(model: nn.Module) -> Any:
    """Returns the optimizer that holds the master weights, or None if there are none. Refuses what cannot be synced."""
    engine: Any = model
    if not any(map(is_partitioned, model.parameters())):
        if not (is_engine(model) and _steps_copies(engine)):
            return None
        problem = "without ZeRO, DeepSpeed's float32 master weights cannot be synced; set the ZeRO stage to 1"
    elif not is_engine(model):
        problem = "is partitioned by DeepSpeed; pass the engine that deepspeed.initialize returns"
    elif engine.zero_offload_optimizer() is not None and engine.zero_offload_optimizer().device != "none":
        problem = "DeepSpeed's offload_optimizer is not supported; turn it off, or use FSDP2's CPU offload"
    else:
        return engine.optimizer
    raise MurmurationError("CONFIG_INVALID", f"model: {problem}")


def copy_masters_to_model(tensors: Iterable[ModelTensor]) -> None:
    """All ranks call this. It gathers one tensor at a time."""
    for parameter in (each.tensor for each in tensors if isinstance(each, ZeroTensor) and each.role == "trainable"):
        values = _deepspeed().utils.safe_get_full_fp32_param(parameter)
        with _deepspeed().zero.GatheredParameters(parameter, modifier_rank=0):
            parameter.data.copy_(values)


def _steps_copies(engine: Any) -> bool:
    groups = getattr(engine.basic_optimizer, "param_groups", ())
    stepped = {id(each) for group in groups for each in group["params"]}
    return bool(stepped) and stepped.isdisjoint(map(id, engine.parameters()))


def _deepspeed() -> Any:
    return importlib.import_module("deepspeed")
