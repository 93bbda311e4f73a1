"""Checks that the ranks of a site hold replicas, before rank 0 overwrites them."""

from collections.abc import Iterable

from torch import Tensor, nn

from .._core.errors import MurmurationError
from .._core.logging import warn
from .group import Group
from .model_tensor import ModelTensor, is_dtensor
from .samples import checksum
from .sharding.zero import is_engine


def require_replicas(model: nn.Module, tensors: Iterable[ModelTensor], group: Group) -> None:
    """All ranks call this. It accepts models that differ only because each rank has a seed of its own, as DDP does."""
    if not group.is_distributed:
        return
    whole = {each.name: each.tensor for each in tensors if each.role != "buffer" and _is_whole(each)}
    ranks = group.all_gather({name: (each.shape, checksum(each.data)) for name, each in whole.items()})
    differing = [name for name in ranks[0] if any(each.get(name, ranks[0][name]) != ranks[0][name] for each in ranks)]
    if not differing:
        return
    is_on_purpose = (
        is_engine(model)
        or isinstance(model, nn.parallel.DistributedDataParallel)
        or any(map(_is_marked_as_part, whole.values()))
        or any(each.shape != ranks[0].get(name, (each.shape,))[0] for name, each in whole.items())
        or any(_is_random(each) for name, each in whole.items() if name not in differing)
    )
    problem = f"{differing[0]} differs between the ranks"
    if any(group.all_gather(is_on_purpose)):
        raise MurmurationError(
            "CONFIG_INVALID",
            f"model: {problem}, as with expert or tensor parallelism, and joining would overwrite it; shard it with "
            "DTensor, FSDP2 or ZeRO instead, or if it is a replica, wrap the model in DistributedDataParallel first",
        )
    if group.is_leader:
        warn(f"{problem}, as do all other random weights, so every rank takes those of rank 0")


def _is_whole(each: ModelTensor) -> bool:
    tensor = each.tensor
    return not (each.is_packed or is_dtensor(tensor) or hasattr(tensor, "ds_id") or tensor.is_complex())


def _is_marked_as_part(parameter: Tensor) -> bool:
    """Megatron and DeepSpeed set these attributes."""
    return bool(getattr(parameter, "tensor_model_parallel", False)) or not getattr(parameter, "allreduce", True)


def _is_random(parameter: Tensor) -> bool:
    is_trained_matrix = parameter.requires_grad and parameter.dim() > 1 and parameter.numel() > 0
    return is_trained_matrix and bool(parameter.data.min() < 0 < parameter.data.max())
