"""Five ordinary `torch.distributed` programs, which know nothing of Murmuration.

    torchrun --standalone --nproc-per-node 4 distributed_programs.py ddp powersgd demo ring sharded

Each prints a line of JSON with its final loss and its real time. With `--pace`, each step lasts that many seconds.
"""

import argparse
import json
import time
from collections.abc import Callable

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState, powerSGD_hook
from torch.nn.utils import parameters_to_vector, vector_to_parameters

RATE = 0.003

Program = tuple[nn.Module, Callable[[], object]]
"""The module to call, and what follows the backward pass."""


def ddp(model: nn.Module) -> Program:
    return nn.parallel.DistributedDataParallel(model), torch.optim.AdamW(model.parameters(), RATE).step


def powersgd(model: nn.Module) -> Program:
    wrapper, step = ddp(model)
    wrapper.register_comm_hook(PowerSGDState(None, 2, start_powerSGD_iter=2), powerSGD_hook)
    return wrapper, step


def demo(model: nn.Module) -> Program:
    from pytorch_optimizer import DeMo

    return model, DeMo(model.parameters(), RATE, compression_top_k=8).step


def ring(model: nn.Module) -> Program:
    """Averages the weights with those of one neighbor."""
    optimizer, rank, size = torch.optim.AdamW(model.parameters(), RATE), dist.get_rank(), dist.get_world_size()

    def step() -> None:
        optimizer.step()
        own = parameters_to_vector(model.parameters()).detach()
        other = torch.empty_like(own)
        for work in dist.isend(own, (rank + 1) % size), dist.irecv(other, (rank - 1) % size):
            work.wait()
        vector_to_parameters((own + other) / 2, model.parameters())

    return model, step


def sharded(model: nn.Module) -> Program:
    """As in ZeRO, each rank has the optimizer of one part of the weights."""
    rank, size = dist.get_rank(), dist.get_world_size()
    weights = parameters_to_vector(model.parameters()).detach()
    vector_to_parameters(weights, model.parameters())
    own = weights.chunk(size)[rank].clone()
    own.grad, optimizer = torch.empty_like(own), torch.optim.AdamW([own], RATE)

    def step() -> None:
        gradient = parameters_to_vector([each.grad for each in model.parameters()]) / size
        dist.reduce_scatter(own.grad, list(gradient.chunk(size)))
        optimizer.step()
        dist.all_gather(list(weights.chunk(size)), own)

    return model, step


PROGRAMS = {each.__name__: each for each in (ddp, powersgd, demo, ring, sharded)}


def train(name: str, steps: int, pace: float) -> None:
    torch.manual_seed(0)
    teacher, validation = torch.randn(64, 12), torch.randn(2000, 64)
    model = nn.Sequential(nn.Linear(64, 192), nn.GELU(), nn.Linear(192, 192), nn.GELU(), nn.Linear(192, 12))
    module, step = PROGRAMS[name](model)
    torch.manual_seed(1 + dist.get_rank())
    dist.barrier()
    start = time.monotonic()
    for _ in range(steps):
        ready = time.monotonic() + pace
        inputs = torch.randn(32, 64)
        loss = nn.functional.cross_entropy(module(inputs), (inputs @ teacher).argmax(1))
        model.zero_grad()
        time.sleep(max(0, ready - time.monotonic()))
        loss.backward()
        step()
    seconds = time.monotonic() - start
    with torch.no_grad():
        final = nn.functional.cross_entropy(model(validation), (validation @ teacher).argmax(1)).item()
    if dist.get_rank() == 0:
        print(json.dumps({"program": name, "loss": final, "seconds": seconds}), flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", choices=PROGRAMS)
    parser.add_argument("--steps", type=int, default=40)
    parser.add_argument("--pace", type=float, default=0)
    options = parser.parse_args()
    dist.init_process_group("gloo")
    for program in options.programs:
        train(program, options.steps, options.pace)
    dist.barrier()
    dist.destroy_process_group()
