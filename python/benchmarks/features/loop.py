"""python loop.py MODEL STEPS swarm|ddp

Trains under `murmur exec` or `torchrun`. The first rank prints the seconds that each call has taken.
"""

import json
import sys
import time
from collections.abc import Callable

import torch
import torch.distributed as dist
from models import MODELS, optimizer_for, train_step
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, DistributedSampler

name, steps, system = sys.argv[1], int(sys.argv[2]), sys.argv[3]
model = MODELS[name]()
optimizer = optimizer_for(model)
SAMPLES = range(50_000)
EPOCHS = 10
VALIDATION = torch.rand(2_000, 1, 28, 28)
seconds: dict[str, float] = {}


def timed[T](call: str, function: Callable[[], T], times: int = 1) -> T:
    started = time.perf_counter()
    results = [function() for _ in range(times)]
    seconds[call] = (time.perf_counter() - started) / times
    return results[-1]


@torch.no_grad()
def score() -> torch.Tensor:
    return model(VALIDATION).logsumexp(1).mean()


def in_swarm() -> int:
    import murmuration

    swarm = timed("join", lambda: murmuration.join(model, optimizer))
    timed("split", lambda: list(swarm.split(DataLoader(SAMPLES, batch_size=48, shuffle=True))), EPOCHS)
    timed("step", lambda: train_step(model, optimizer, name), steps)
    timed("log", lambda: swarm.log(loss=1.0), steps)
    # The first evaluation also waits for the other peer's last steps.
    for _ in range(2):
        timed("evaluate", lambda: swarm.evaluate(lambda: {"loss": score()}))
    timed("finish", swarm.finish)
    return swarm.shard


def with_ddp() -> int:
    from torch.utils.tensorboard import SummaryWriter

    def join() -> DistributedDataParallel:
        dist.init_process_group("gloo")
        return DistributedDataParallel(model, gradient_as_bucket_view=True)

    wrapped = timed("join", join)
    timed("split", lambda: list(DataLoader(SAMPLES, batch_size=48, sampler=DistributedSampler(SAMPLES))), EPOCHS)
    timed("step", lambda: train_step(wrapped, optimizer, name), steps)
    with SummaryWriter("tensorboard") as writer:
        timed("log", lambda: writer.add_scalar("loss", 1.0), steps)
    for _ in range(2):
        timed("evaluate", lambda: dist.all_reduce(score()))
    rank = dist.get_rank()
    dist.destroy_process_group()
    return rank


if {"swarm": in_swarm, "ddp": with_ddp}[system]() == 0:
    print(json.dumps(seconds))
