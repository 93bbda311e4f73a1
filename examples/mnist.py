"""Trains a convolutional network on MNIST in a plain PyTorch loop.

murmur exec --peers 4 -- python examples/mnist.py
murmur compare --target accuracy=0.98 --links 20mbit --steps 300ms -- python examples/mnist.py
"""

import argparse
import gzip
import itertools
import tempfile
import urllib.request
from pathlib import Path

import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import murmuration

MIRROR = "https://ossci-datasets.s3.amazonaws.com/mnist/"

parser = argparse.ArgumentParser(description="Train a convolutional network on MNIST.")
parser.add_argument("--data", type=Path, default=Path(".cache/mnist"), help="where to read or download the .gz files")
parser.add_argument("--steps", type=int, default=500, help="optimizer steps per peer, on average")
args = parser.parse_args()
device = "cuda" if torch.cuda.is_available() else "cpu"


def read(name, header_bytes):
    path = args.data / name
    if not path.exists():
        args.data.mkdir(parents=True, exist_ok=True)
        # Other peers on this machine must not see a partial file.
        with tempfile.TemporaryDirectory(dir=args.data) as folder:
            urllib.request.urlretrieve(MIRROR + name, Path(folder, name))
            Path(folder, name).replace(path)
    return torch.frombuffer(bytearray(gzip.decompress(path.read_bytes())), dtype=torch.uint8, offset=header_bytes)


def load(split):
    images = read(f"{split}-images-idx3-ubyte.gz", 16).view(-1, 1, 28, 28) / 255
    return TensorDataset(images, read(f"{split}-labels-idx1-ubyte.gz", 8).long())


@torch.no_grad()
def accuracy(model, dataset):
    model.eval()
    loader = DataLoader(dataset, batch_size=500)
    correct = sum((model(images.to(device)).argmax(1).cpu() == labels).sum().item() for images, labels in loader)
    model.train()
    return correct / len(dataset)


def block(inputs, outputs):
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, bias=False), nn.BatchNorm2d(outputs), nn.ReLU(), nn.MaxPool2d(2))


train_set, test_set = load("train"), load("t10k")
model = nn.Sequential(block(1, 16), block(16, 32), nn.Flatten(), nn.Linear(32 * 5 * 5, 10)).to(device)
optimizer = torch.optim.AdamW(model.parameters(), lr=3e-3)
scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, args.steps)

with murmuration.join(model, optimizer, max_steps=args.steps, scheduler=scheduler) as swarm:
    loader = swarm.split(DataLoader(train_set, batch_size=32, shuffle=True))
    for images, labels in itertools.chain.from_iterable(itertools.repeat(loader)):
        # Fast peers take more of the steps, and all end together.
        if swarm.done:
            break
        loss = nn.functional.cross_entropy(model(images.to(device)), labels.to(device))
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        scheduler.step()
        if swarm.steps % 100 == 0:
            swarm.log(loss=loss, accuracy=accuracy(model, test_set))

# Every peer now holds the same weights and batch norm statistics.
final = accuracy(model, test_set)
swarm.log(accuracy=final)
print(f"accuracy: {final:.4f}")
