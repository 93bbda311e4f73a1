"""Trains a CNN with batch norm on MNIST with four peers under faults, and compares it with DDP on the same batches.

    python python/benchmarks/faults.py MNIST

Shard 1 is killed and started again, shard 3 joins late, and shard 2 spends a minute in its own evaluation.
"""

import argparse
import gzip
import hashlib
import json
import multiprocessing
import os
import signal
import socket
import tempfile
import time
from pathlib import Path

import torch
from torch import Tensor, nn

import murmuration

PEERS = 4
BATCH = 32

Split = tuple[Tensor, Tensor]


def load(folder: Path, split: str) -> Split:
    def read(name: str, offset: int) -> Tensor:
        content = bytearray(gzip.decompress((folder / f"{split}-{name}-ubyte.gz").read_bytes()))
        return torch.frombuffer(content, dtype=torch.uint8, offset=offset)

    return read("images-idx3", 16).view(-1, 1, 28, 28) / 255, read("labels-idx1", 8).long()


def create(seed: int, steps: int) -> tuple[nn.Module, torch.optim.Optimizer, torch.optim.lr_scheduler.LRScheduler]:
    def block(inputs: int, outputs: int) -> nn.Module:
        return nn.Sequential(nn.Conv2d(inputs, outputs, 3), nn.BatchNorm2d(outputs), nn.ReLU(), nn.MaxPool2d(2))

    torch.manual_seed(seed)
    model = nn.Sequential(block(1, 16), block(16, 32), nn.Flatten(), nn.Linear(32 * 5 * 5, 10))
    optimizer = torch.optim.AdamW(model.parameters(), lr=3e-3)
    return model, optimizer, torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, steps)


def loss_at(model: nn.Module, train: Split, shard: int, step: int) -> Tensor:
    images, labels = train
    generator = torch.Generator().manual_seed(PEERS * step + shard)
    batch = PEERS * torch.randint(len(labels) // PEERS, (BATCH,), generator=generator) + shard
    return nn.functional.cross_entropy(model(images[batch]), labels[batch])


@torch.no_grad()
def accuracy(model: nn.Module, test: Split) -> float:
    predictions = torch.cat([model.eval()(images).argmax(1) for images in test[0].split(250)])
    return round((predictions == test[1]).double().mean().item(), 4)


def run_ddp(options: argparse.Namespace, train: Split, test: Split) -> None:
    model, optimizer, scheduler = create(options.seed, options.steps)
    for step in range(options.steps):
        optimizer.zero_grad()
        for shard in range(PEERS):
            (loss_at(model, train, shard, step) / PEERS).backward()
        optimizer.step()
        scheduler.step()
    print(json.dumps({"system": "ddp", "accuracy": accuracy(model, test)}), flush=True)


def run_peer(options: argparse.Namespace, train: Split, test: Split, shard: int, folder: Path, address: str) -> None:
    model, optimizer, scheduler = create(options.seed + shard, options.steps)
    place = {"listen": address if shard == 0 else "127.0.0.1:0", "join": address, "shard": shard}
    peers = PEERS if shard == 3 else PEERS - 1
    with murmuration.join(model, optimizer, peers, state=folder / str(shard), scheduler=scheduler, **place) as swarm:
        first_step = swarm.steps
        longest = 0.0
        while swarm.steps < options.steps:
            optimizer.zero_grad()
            loss_at(model, train, shard, swarm.steps).backward()
            began = time.perf_counter()
            optimizer.step()
            longest = max(longest, time.perf_counter() - began)
            scheduler.step()
            if shard == 0 and swarm.steps == options.steps // 10:
                (folder / "started").touch()
            if shard == 1 and first_step == 0 and swarm.steps == options.steps // 3:
                os.kill(os.getpid(), signal.SIGKILL)
            if shard == 2 and swarm.steps == options.steps // 2:
                time.sleep(options.pause)
    state = hashlib.sha256(b"".join(each.numpy().tobytes() for each in model.state_dict().values())).hexdigest()[:16]
    result = {
        "system": "murmuration",
        "shard": shard,
        "first_step": first_step,
        "longest_sync_seconds": round(longest, 2),
    }
    print(json.dumps({**result, "state_dict": state, "accuracy": accuracy(model, test), **swarm.finish()}), flush=True)


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    data = load(options.mnist, "train"), load(options.mnist, "t10k")
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)

        def start(shard: int) -> multiprocessing.process.BaseProcess:
            process = multiprocessing.get_context("fork").Process(
                target=run_peer, args=(options, *data, shard, folder, address)
            )
            process.start()
            return process

        first, killed, pausing = start(0), start(1), start(2)
        while first.is_alive() and not (folder / "started").exists():
            time.sleep(0.1)
        late = start(3)
        killed.join()
        restarted = start(1)
        for process in first, pausing, late, restarted:
            process.join()
    run_ddp(options, *data)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mnist", type=Path, help="the folder with the .gz files")
    parser.add_argument("--steps", type=int, default=1200)
    parser.add_argument("--pause", type=float, default=60, help="the duration of the evaluation in seconds")
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
