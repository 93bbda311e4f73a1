"""Trains a small classifier on two peers, each of which has five of the ten classes.

    murmur exec --peers 2 -- python python/benchmarks/split_classes.py swarm --speeds 16 64
    python python/benchmarks/split_classes.py alone | ddp

Prints one JSON line with the accuracy on all classes.
"""

import argparse
import json
import time

import torch
from torch import Tensor, nn

import murmuration

STEPS = 300
BATCH = 32
FEATURES = 32
CLUSTERS = 80
CLASSES = 10


def draw(count: int, centers: Tensor, generator: torch.Generator) -> tuple[Tensor, Tensor]:
    cluster = torch.randint(CLUSTERS, (count,), generator=generator)
    return centers[cluster] + 1.1 * torch.randn(count, FEATURES, generator=generator), cluster % CLASSES


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    generator = torch.Generator().manual_seed(0)
    centers = torch.randn(CLUSTERS, FEATURES, generator=generator)
    (points, labels), (test_points, test_labels) = draw(40_000, centers, generator), draw(4_000, centers, generator)
    shards = [(labels % 2 == shard).nonzero().flatten() for shard in range(2)]
    torch.manual_seed(options.seed)
    model = nn.Sequential(nn.Linear(FEATURES, 128), nn.ReLU(), nn.Linear(128, CLASSES))
    optimizer = torch.optim.AdamW(model.parameters(), lr=options.rate)
    scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, STEPS)

    def step(own_shards: list[Tensor]) -> None:
        rows = torch.cat([each[torch.randint(len(each), (BATCH,))] for each in own_shards])
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(points[rows]), labels[rows]).backward()
        optimizer.step()
        scheduler.step()

    if options.system == "swarm":
        with murmuration.join(model, optimizer, max_steps=STEPS, scheduler=scheduler, seed=options.seed) as swarm:
            while not swarm.done:
                time.sleep(1 / options.speeds[swarm.shard])
                step([shards[swarm.shard]])
    else:
        for _ in range(STEPS):
            step(shards if options.system == "ddp" else shards[:1])
    print(json.dumps({"accuracy": (model(test_points).argmax(1) == test_labels).float().mean().item()}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("system", choices=["swarm", "alone", "ddp"])
    parser.add_argument("--speeds", type=float, nargs=2, default=[16, 16], help="steps per second of each peer")
    parser.add_argument("--rate", type=float, default=5e-3, help="the learning rate")
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
