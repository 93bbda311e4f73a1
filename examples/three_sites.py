"""Three sites train one classifier, although each has other digits and keeps its images to itself.

murmur exec --peers 3 --target accuracy=0.95 -- python examples/three_sites.py --data MNIST
"""

import argparse
import gzip
from pathlib import Path

import torch
from torch import nn

import murmuration

parser = argparse.ArgumentParser(description="Train on MNIST, with other digits at each site.")
parser.add_argument("--data", type=Path, default=Path(".cache/mnist"), help="the folder that mnist.py downloads")
parser.add_argument("--steps", type=int, default=800, help="optimizer steps per peer, on average")
args = parser.parse_args()


def read(name, header_bytes):
    content = gzip.decompress((args.data / f"{name}-ubyte.gz").read_bytes())
    return torch.frombuffer(bytearray(content), dtype=torch.uint8, offset=header_bytes)


def load(split, site=0, sites=1):
    """Stands for reading a site's private data."""
    images, labels = read(f"{split}-images-idx3", 16).view(-1, 784), read(f"{split}-labels-idx1", 8).long()
    is_own = labels % sites == site
    return images[is_own] / 255, labels[is_own]


@torch.no_grad()
def score(images, labels):
    logits = model(images)
    return {
        "loss": nn.functional.cross_entropy(logits, labels),
        "accuracy": (logits.argmax(1) == labels).float().mean(),
    }


model = nn.Sequential(nn.Linear(784, 256), nn.ReLU(), nn.Linear(256, 10))
optimizer = torch.optim.AdamW(model.parameters(), lr=2e-3)
scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, args.steps)

with murmuration.join(model, optimizer, max_steps=args.steps, scheduler=scheduler, keep_best="loss") as swarm:
    (images, labels), validation = (load(split, swarm.shard, swarm.peers) for split in ("train", "t10k"))
    while not swarm.done:
        # Unequal machines reach the same progress at the same time, so none waits long for the evaluation.
        milestone = swarm.progress // 100 * 100 + 100
        while swarm.progress < milestone and not swarm.done:
            batch = torch.randint(len(labels), (64,))
            optimizer.zero_grad()
            nn.functional.cross_entropy(model(images[batch]), labels[batch]).backward()
            optimizer.step()
            scheduler.step()
        scores = swarm.evaluate(lambda: score(*validation), weight=len(validation[1]))
        if swarm.is_main:
            print(f"step {swarm.progress}: accuracy {scores['accuracy']:.4f} over the sites {scores.shards}")

print(f"accuracy on all digits: {score(*load('t10k'))['accuracy']:.4f}")
