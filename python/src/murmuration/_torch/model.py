"""Finds the tensors of a model and gives them names that are the same on every peer."""

import contextlib
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Literal, cast

import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from .._core.errors import MurmurationError
from .model_tensor import ModelTensor
from .quantized_base import is_8bit
from .sharding.zero import ZeroTensor, is_engine, is_partitioned, shape_of

# Classes that split a model in ways that are not supported, by name, so that their packages need not be imported.
UNSUPPORTED = {"FullyShardedDataParallel": "FSDP1", "PipelineEngine": "pipeline parallelism"}


def tensors_of(model: nn.Module) -> list[ModelTensor]:
    """Lists the parameters and persistent buffers of a model."""
    _refuse_unsupported(model)
    # After a forward pass, FSDP2 may have left a gathered copy in place of the parameters that the optimizer updates.
    for module in model.modules():
        if any(base.__name__ == "FSDPModule" for base in type(module).__mro__):
            cast(Any, module).reshard()
    listed = list(_module_tensors(model, ""))
    if any(each.is_sharded for each in listed):
        # Sharded models often checkpoint their activations, and must match the names of peers that do not.
        listed = [replace(each, name=each.name.replace("_checkpoint_wrapped_module.", "")) for each in listed]
    uses: dict[int, list[ModelTensor]] = {}
    for each in listed:
        uses.setdefault(id(each.tensor), []).append(each)
    for key, scale in _lora_scales(model):
        if key in uses:
            uses[key] = [replace(each, scale=scale) for each in uses[key]]
    found = [_tied(each) for each in uses.values()]
    for each in found:
        if nn.parameter.is_lazy(each.tensor) or (each.tensor.is_meta and each.role == "trainable"):
            raise _invalid(f"model: {each.name} has no values yet; initialize the model before joining")
    # Offloaded, sparse and other quantized tensors are never trained here, and each peer keeps its own.
    return [each for each in found if each.role == "trainable" or each.is_packed or _is_plain(each)]


def pruning_masks(model: nn.Module) -> list[ModelTensor]:
    """Lists the masks of `torch.nn.utils.prune`, which each peer keeps for itself."""
    return [
        ModelTensor(f"{prefix}.{name}", "local", mask, (module, name))
        for prefix, module in model.named_modules()
        for name, mask in module.named_buffers(recurse=False)
        if name.endswith("_mask") and f"{name[:-5]}_orig" in module._parameters
    ]


def extra_tensors(tensors: Sequence[ModelTensor], optimizers: Sequence[Optimizer]) -> list[ModelTensor]:
    """Lists the parameters that the optimizers update besides those of the model, such as a loss's temperature."""
    # ZeRO's optimizer updates flat copies of the parameters.
    if any(isinstance(each, ZeroTensor) for each in tensors):
        return []
    known = {id(each.tensor) for each in tensors}
    optimized = {id(parameter): parameter for each in optimizers for parameter in parameters_of(each)}
    if optimizers and known.isdisjoint(optimized):
        raise _invalid("optimizer: it updates no parameter of the model; create it from model.parameters()")
    extra = [parameter for key, parameter in optimized.items() if key not in known and parameter.requires_grad]
    return [ModelTensor(f"optimizer.{index}", "trainable", parameter) for index, parameter in enumerate(extra)]


def owner_of_weights(module: nn.Module, wrapper: nn.Module | None) -> nn.Module:
    """Returns a trainer's wrapper around a module if that has taken over the weights, as DeepSpeed and FSDP1 do."""
    names = {base.__name__ for base in type(wrapper).__mro__}
    return wrapper if wrapper is not None and (is_engine(wrapper) or names & UNSUPPORTED.keys()) else module


@contextlib.contextmanager
def evaluating(model: nn.Module) -> Iterator[tuple[()]]:
    """Dropout would add noise to a comparison, and batch norm would record the statistics of other weights."""
    modes = [(module, module.training) for module in model.modules()]
    model.eval()
    try:
        with torch.no_grad():
            yield ()
    finally:
        for module, is_training in modes:
            module.training = is_training


def is_optimizer(value: object) -> bool:
    """Some wrappers, such as `ScheduleFreeWrapper`, act as an optimizer without being a subclass."""
    return isinstance(value, Optimizer) or all(hasattr(type(value), name) for name in ("step", "param_groups"))


def parameters_of(optimizer: Optimizer) -> list[Tensor]:
    return [parameter for group in optimizer.param_groups for parameter in group["params"]]


def _module_tensors(module: nn.Module, prefix: str) -> Iterator[ModelTensor]:
    if isinstance(module, (nn.parallel.DistributedDataParallel, nn.DataParallel)) or is_engine(module):
        module = cast(nn.Module, module.module)
    # torch.compile wraps a module too.
    module = module._modules.get("_orig_mod") or module
    parameters = dict(module.named_parameters(recurse=False, remove_duplicate=False))
    buffers = dict(module.named_buffers(recurse=False, remove_duplicate=False))
    # torch.nn.utils.prune replaces `weight` with `weight_orig` and `weight_mask`. Each peer keeps its own masks.
    pruned = [name[:-5] for name in parameters if name.endswith("_orig") and f"{name[:-5]}_mask" in buffers]
    for name in pruned:
        parameters[name] = parameters.pop(f"{name}_orig")
        del buffers[f"{name}_mask"]
    for name, parameter in parameters.items():
        plain_name = re.sub(r"parametrizations\.(\w+)\.original$", r"\1", prefix + name)
        role: Literal["trainable", "frozen"] = "trainable" if parameter.requires_grad else "frozen"
        kind = ZeroTensor if is_partitioned(parameter) else ModelTensor
        owner = (module, name) if is_8bit(parameter) else None
        yield kind(plain_name, role, parameter, owner, _output_axis(module, name, parameter))
    for name, buffer in buffers.items():
        if name not in module._non_persistent_buffers_set:
            yield ModelTensor(prefix + name, "buffer", buffer, (module, name))
    for name, child in module._modules.items():
        if child is not None:
            yield from _module_tensors(child, f"{prefix}{name}.")


def _lora_scales(model: nn.Module) -> Iterator[tuple[int, float]]:
    """Yields the identity of the second factor of each of PEFT's LoRA layers, with its scale."""
    for module in model.modules():
        scales, factors = vars(module).get("scaling"), module._modules.get("lora_B")
        if isinstance(scales, dict) and isinstance(factors, nn.ModuleDict):
            for adapter, factor in factors.items():
                if isinstance(scales.get(adapter), (int, float)):
                    yield id(getattr(factor, "weight", None)), float(scales[adapter])


def _tied(uses: Sequence[ModelTensor]) -> ModelTensor:
    """Tied weights are one tensor, known by the first of their names in alphabetical order."""
    first, *others = sorted(uses, key=lambda each: each.name)
    if not others:
        return first
    # An output layer that is also an embedding counts as an embedding.
    axis = first.output_axis if all(each.output_axis == first.output_axis for each in others) else None
    return replace(first, output_axis=axis, aliases=tuple(each.name for each in others))


def _output_axis(module: nn.Module, name: str, parameter: Tensor) -> Literal["first", "last"] | None:
    if nn.parameter.is_lazy(parameter) or len(shape_of(parameter)) < 2 or parameter.is_complex():
        return None
    # GPT-2's Conv1D is a linear layer with a transposed weight.
    if type(module).__name__ == "Conv1D":
        return "last"
    layers = (nn.Linear, nn.Conv1d, nn.Conv2d, nn.Conv3d, nn.MultiheadAttention, nn.RNNBase)
    return "first" if isinstance(module, layers) and "weight" in name else None


def _is_plain(each: ModelTensor) -> bool:
    tensor = each.tensor
    if tensor.is_meta or tensor.is_quantized or tensor.layout != torch.strided:
        return False
    if each.is_sharded:
        return each.is_float and type(each.data) is Tensor
    return each.role == "buffer" or (type(tensor) is nn.Parameter and tensor.element_size() > 1)


def _refuse_unsupported(model: nn.Module) -> None:
    names = {base.__name__ for kind in {type(module) for module in model.modules()} for base in kind.__mro__}
    for name, system in UNSUPPORTED.items():
        if name in names:
            hint = "shard the model with FSDP2 or DeepSpeed ZeRO, or use DistributedDataParallel"
            raise _invalid(f"model: {system} is not supported; {hint}")


def _invalid(message: str) -> MurmurationError:
    return MurmurationError("CONFIG_INVALID", message)
