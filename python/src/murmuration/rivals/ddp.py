"""PyTorch's DistributedDataParallel, which all-reduces buckets of gradients during the backward pass."""

import contextlib
from typing import Any

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed import GradBucket  # type: ignore[attr-defined]
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import bf16_compress_hook
from torch.optim import Optimizer

from murmuration.rivals import Strategy


class Parameters(nn.ParameterList):
    """Stands in for the model, which the script calls without DDP's wrapper."""

    def __call__(self, loss: Any) -> Any:
        return loss


class Ddp(Strategy):
    def __init__(self, model: nn.Module, bits: int = 32, find_unused_parameters: bool = False) -> None:
        super().__init__(model)
        if bits not in (16, 32):
            raise ValueError(f"bits must be 16 or 32, but is {bits}")
        self.ddp = nn.parallel.DistributedDataParallel(
            Parameters(self.parameters), init_sync=False, find_unused_parameters=find_unused_parameters
        )
        if bits == 16:
            self.ddp.register_comm_hook(None, _in_bfloat16)
        self.passes, self.passes_per_step = 0, 1

    def before_backward(self, loss: Any) -> None:
        """A script that accumulates gradients syncs only in the pass that was the last one of its previous step."""
        self.passes += 1
        with self.ddp.no_sync() if self.passes < self.passes_per_step else contextlib.nullcontext():
            self.ddp(loss)

    def before_step(self, optimizer: Optimizer) -> None:
        if self.passes < self.passes_per_step:
            for gradient in (each.grad for each in self.parameters if each.grad is not None):
                dist.all_reduce(gradient.div_(dist.get_world_size()))
        self.passes, self.passes_per_step = 0, max(1, self.passes)


def _in_bfloat16(group: Any, bucket: GradBucket) -> torch.futures.Future[torch.Tensor]:
    """DDP refuses the hook itself without NCCL, although Gloo has bfloat16."""
    return bf16_compress_hook(group, bucket)
