"""Trains LeNet-300-100 on MNIST. Shard 0 keeps a pruned and quantized replica, and the other peers stay dense.

murmur exec --peers 2 -- python examples/compressed.py --data FOLDER
murmur inspect runs/lenet.mur
"""

import argparse
import gzip
import os
from pathlib import Path

import torch
from torch import Tensor, nn

import murmuration

parser = argparse.ArgumentParser(description="Train LeNet-300-100, and save a compressed replica.")
parser.add_argument("--data", type=Path, required=True, help="the folder with MNIST's four .gz files")
parser.add_argument("--sparsity", type=float, default=0.96)
parser.add_argument("--steps", type=int, default=12_000, help="optimizer steps per peer, on average")
parser.add_argument("--dense", action="store_true", help="compress no replica, for comparison")
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--output", type=Path, default=Path("runs/lenet.mur"))
args = parser.parse_args()


def read(part: str) -> tuple[Tensor, Tensor]:
    images, labels = (
        torch.frombuffer(bytearray(gzip.decompress((args.data / name).read_bytes())), dtype=torch.uint8)
        for name in (f"{part}-images-idx3-ubyte.gz", f"{part}-labels-idx1-ubyte.gz")
    )
    return images[16:].view(-1, 784) / 255, labels[8:].long()


def lenet() -> nn.Module:
    return nn.Sequential(nn.Linear(784, 300), nn.ReLU(), nn.Linear(300, 100), nn.ReLU(), nn.Linear(100, 10))


torch.set_flush_denormal(True)
torch.manual_seed(args.seed)
images, labels = read("train")
model = lenet()
optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9, weight_decay=1e-4)
scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, args.steps)

is_small = os.environ.get("MURMUR_SHARD", "0") == "0" and not args.dense
compression = {"sparsity": args.sparsity, "bits": 3} if is_small else {}
settings = {"max_steps": args.steps, "scheduler": scheduler, "seed": args.seed}
with murmuration.join(model, optimizer, **settings, **compression) as swarm:
    while not swarm.done:
        batch = torch.randint(len(images), (64,))
        nn.functional.cross_entropy(model(images[batch]), labels[batch]).backward()
        optimizer.step()
        optimizer.zero_grad()

if is_small:
    swarm.save(args.output)
    model = lenet()
    murmuration.load(model, args.output)
    print(f"saved {args.output}: {args.output.stat().st_size} bytes")
images, labels = read("t10k")
accuracy = (model(images).argmax(1) == labels).float().mean()
swarm.log(accuracy=accuracy)
print(f"shard {swarm.shard}: accuracy {accuracy:.4f}")
