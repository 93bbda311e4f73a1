"""Trains LeNet-300-100 on MNIST to a target accuracy in PyTorch, in one process or with DistributedDataParallel.

python torch_ddp.py FOLDER --processes 4
"""

import argparse
import gzip
import os
import time
from pathlib import Path

import torch
import torch.distributed as dist
import torch.multiprocessing as mp
import torch.nn.functional as F
from torch import Tensor, nn
from torch.nn.parallel import DistributedDataParallel


def read(folder: Path, name: str, head: int) -> Tensor:
    [path] = folder.glob(f"{name}*")
    data = path.read_bytes()
    if path.suffix == ".gz":
        data = gzip.decompress(data)
    return torch.frombuffer(bytearray(data[head:]), dtype=torch.uint8)


def split(folder: Path, name: str) -> tuple[Tensor, Tensor]:
    labels = read(folder, f"{name}-labels", 8).long()
    return read(folder, f"{name}-images", 16).view(len(labels), 784) / 255, labels


def train(rank: int, o: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.manual_seed(o.seed)
    model: nn.Module = nn.Sequential(nn.Linear(784, 300), nn.ReLU(), nn.Linear(300, 100), nn.ReLU(), nn.Linear(100, 10))
    if o.processes > 1:
        os.environ |= {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(o.port)}
        dist.init_process_group("gloo", rank=rank, world_size=o.processes)
        model = DistributedDataParallel(model)
    inputs, labels = split(o.folder, "train")
    tried, wanted = split(o.folder, "t10k")
    optimizer = torch.optim.SGD(model.parameters(), lr=o.rate, momentum=0.9)
    mine = torch.arange(rank, len(labels), o.processes)
    accuracy, steps = 0.0, 0
    while accuracy < o.target and steps < 100_000:
        for batch in mine[torch.randperm(len(mine))].split(o.batch):
            optimizer.zero_grad()
            F.cross_entropy(model(inputs[batch]), labels[batch]).backward()
            optimizer.step()
            steps += 1
            if steps % o.every > 0:
                continue
            with torch.no_grad():  # replicas are equal, so all ranks stop at the same step
                accuracy = (model(tried).argmax(1) == wanted).float().mean().item()
            if accuracy >= o.target:
                break
    if rank == 0:
        print(f"{time.time() - o.start:.1f} s to {accuracy:.2%}, {steps * o.batch * o.processes} samples")
    if o.processes > 1:
        dist.destroy_process_group()


if __name__ == "__main__":
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("folder", type=Path, help="folder with the four MNIST files")
    options.add_argument("--processes", type=int, default=1)
    options.add_argument("--batch", type=int, default=64, help="batch size per process")
    options.add_argument("--rate", type=float, default=0.1)
    options.add_argument("--target", type=float, default=0.975)
    options.add_argument("--every", type=int, default=100, help="steps between two evaluations")
    options.add_argument("--port", type=int, default=29511)
    options.add_argument("--seed", type=int, default=1)
    given = options.parse_args()
    given.start = time.time()
    if given.processes == 1:
        train(0, given)
    else:
        mp.spawn(train, (given,), given.processes)
