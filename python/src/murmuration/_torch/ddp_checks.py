"""Finds the DDP wrappers of a job, and refuses what needs an all-reduce between the peers in every step."""

import gc
from collections.abc import Sequence

import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer

from .._core.errors import MurmurationError
from .model import parameters_of


def wrappers_in(model: nn.Module) -> list[DistributedDataParallel]:
    return [each for each in model.modules() if isinstance(each, DistributedDataParallel)]


def wrappers_of(model: nn.Module, optimizers: Sequence[Optimizer]) -> list[DistributedDataParallel]:
    """Returns the wrappers in the model, and any others that would all-reduce the gradients of the optimizers."""
    inside = wrappers_in(model)
    trained = [each for optimizer in optimizers for each in parameters_of(optimizer)]
    position = {id(each): index for index, each in enumerate(trained)}
    unwrapped = position.keys() - {id(each) for wrapper in inside for each in wrapper.parameters()}
    # Nothing refers from a parameter to its wrapper.
    objects = gc.get_objects() if unwrapped else []
    firsts = {
        each: min((position[key] for key in unwrapped.intersection(map(id, each.parameters()))), default=None)
        for each in objects
        if issubclass(type(each), DistributedDataParallel) and "_modules" in vars(each)
    }
    outside = sorted((each for each in firsts if firsts[each] is not None), key=lambda each: firsts[each] or 0)
    if not inside and not outside:
        hint = "wrap it first, or use murmuration.join for a sharded model"
        raise refusal(f"model is a {type(model).__name__}, not a DistributedDataParallel", hint)
    return [*inside, *outside]


def require_separable(ddp: DistributedDataParallel, optimizers: Sequence[Optimizer], own_ranks: Sequence[int]) -> None:
    if getattr(ddp, "_use_python_reducer", False):
        hint = "set torch._dynamo.config.optimize_ddp to its default before you wrap the model"
        raise refusal("DDP uses its Python reducer, which has no buckets", hint)
    if dist.get_world_size(ddp.process_group) != dist.get_world_size():
        raise refusal("DDP runs on only some of the ranks", "use murmuration.join, with one process group per peer")
    if any(type(each).__name__ in ("ZeroRedundancyOptimizer", "PostLocalSGDOptimizer") for each in optimizers):
        raise refusal("the optimizer exchanges all weights between the ranks", "use the optimizer that it wraps")
    for name, module in ddp.module.named_modules():
        if isinstance(module, nn.SyncBatchNorm):
            ranks = dist.get_process_group_ranks(module.process_group or dist.group.WORLD)
            if not set(ranks) <= set(own_ranks):
                hint = "use plain batch norm, or give convert_sync_batchnorm a process group with one machine's ranks"
                raise refusal(
                    f"{name} is a SyncBatchNorm, which would all-reduce between the peers in every step", hint
                )


def require_even_inputs(ddp: DistributedDataParallel) -> None:
    """A rank that has run out of batches takes no optimizer steps, in which the ranks of a machine sync their peer."""
    if ddp._join_config.enable:
        hint = "remove it, and give all ranks the same number of batches, as DistributedSampler does"
        raise refusal("model.join() does not work if a machine has several ranks", hint)


def refusal(problem: str, hint: str) -> MurmurationError:
    return MurmurationError("CONFIG_INVALID", f"{problem}; {hint}")
