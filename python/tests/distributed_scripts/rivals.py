"""Trains with one strategy after another, because starting PyTorch takes longer than all of them."""

import json
import os
import sys

import torch

import murmuration
from murmuration.rivals import flatten

STEPS, RATE = 10, 0.05


def start():
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(32, 64), torch.nn.Tanh(), torch.nn.Linear(64, 32))
    return model, torch.optim.SGD(model.parameters(), RATE)


def loss_of(model, *seeds):
    inputs = torch.cat([torch.randn(16, 32, generator=torch.Generator().manual_seed(seed)) for seed in seeds])
    return (model(inputs) - inputs).square().sum(1).mean()


def batches_of(step, shard):
    """The number of accumulated batches rises and falls."""
    return [100 * step + 10 * shard + index for index in range(1 + step % 3)]


def take_step(model, optimizer, step, *shards):
    optimizer.zero_grad()
    for seeds in zip(*(batches_of(step, shard) for shard in shards)):
        (loss_of(model, *seeds) / 3).backward()
    optimizer.step()


def train(strategy, steps=STEPS, options=None, **parameters):
    os.environ.update(MURMUR_STRATEGY=strategy, MURMUR_PARAMETERS=json.dumps(parameters))
    model, optimizer = start()
    try:
        with murmuration.join(model, optimizer, max_steps=steps, **options or {}) as swarm:
            while not swarm.done:
                take_step(model, optimizer, swarm.steps, swarm.shard)
            pooled = swarm.evaluate(lambda: {"loss": loss_of(model, swarm.shard)})["loss"]
    except murmuration.MurmurationError as error:
        if torch.distributed.is_initialized():
            torch.distributed.destroy_process_group()
        return {"error": str(error)}
    swarm.log(loss=loss_of(model, 0, 1))
    return {"weights": flatten(model.parameters()), "pooled": pooled, "loss": loss_of(model, 0, 1).item()}


def final_rate(make_scheduler):
    """The scheduler is made for the whole loader, of which `join` leaves half."""
    os.environ.update(MURMUR_STRATEGY="ddp", MURMUR_PARAMETERS="{}")
    model, optimizer = start()
    loader = torch.utils.data.DataLoader(range(8))
    scheduler = make_scheduler(optimizer, 2 * len(loader))
    with murmuration.join(model, optimizer, loader=loader) as swarm:
        for step in (*loader, *loader):
            take_step(model, optimizer, int(step) * 3, 0)
            scheduler.step()
    return scheduler.get_last_lr()[0] / RATE, swarm.finish()["warnings"]


if __name__ == "__main__":
    results = {
        "file": train(os.environ["MURMUR_STRATEGY"], **json.loads(os.environ["MURMUR_PARAMETERS"])),
        "ddp": train("ddp"),
        "ddp-16": train("ddp", bits=16),
        "powersgd": train("powersgd", rank=4),
        "diloco": train("diloco", local_steps=4),
        "diloco-4": train("diloco", local_steps=4, bits=4),
        "sparseloco": train("sparseloco", local_steps=2, density=0.25),
        "cosine": final_rate(torch.optim.lr_scheduler.CosineAnnealingLR),
        "polynomial": final_rate(lambda optimizer, steps: torch.optim.lr_scheduler.PolynomialLR(optimizer, steps + 1)),
        "misspelled": train("diloco", steps_per_round=4),
        "compressed": train("diloco", options={"bits": 4}),
        "unequal": train("ddp", 1 + int(os.environ["MURMUR_SHARD"])),
    }
    torch.save(results, sys.argv[1])
