"""Trains one model on peers that compress their replicas differently.

    murmur exec --peers 3 -- python python/benchmarks/slow_link/replicas.py resnet CIFAR dense 2:4/8 0.8/4

A replica is `dense` or SPARSITY/BITS. Each peer prints one JSON line with its score and the size of its file.
Pass `--step 50ms` to `murmur exec` for a simulation.
"""

import argparse
import json
import os
import tempfile
from pathlib import Path
from typing import Any

import torch
from models import ResNet
from pacing import Pace
from torch import nn
from workloads import Worker, load, read_bytes

import murmuration

RESNET_BATCH = 32


def compression_of(replica: str) -> dict[str, Any]:
    if replica == "dense":
        return {}
    sparsity, bits = replica.split("/")
    return {"sparsity": sparsity if sparsity == "2:4" else float(sparsity), "bits": int(bits)}


@torch.no_grad()
def scores(worker: Worker, swarm: murmuration.Swarm, data: Path) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as folder:
        swarm.save(file := Path(folder, "replica.mur"))
        size = file.stat().st_size
    if not isinstance(worker.model, ResNet):
        return {"loss": worker.validation_loss(), "bytes": size}
    rows = read_bytes(data / "test_batch.bin").view(10_000, -1)
    logits = torch.cat([worker.model.eval().logits(part) for part in rows.split(500)])
    accuracy = (logits.argmax(1) == rows[:, 0]).double().mean().item()
    return {"accuracy": accuracy, "loss": worker.validation_loss(), "bytes": size}


def compress_afterward(worker: Worker, replica: str, train: torch.Tensor) -> murmuration.Swarm:
    """Compresses the trained model at once, and measures its batch norm statistics anew."""
    for name in [name for name in os.environ if name.startswith("MURMUR_")]:
        del os.environ[name]
    with murmuration.join(worker.model, max_steps=1, **compression_of(replica)) as swarm:
        pass
    if any(isinstance(each, nn.BatchNorm2d) for each in worker.model.modules()):
        torch.optim.swa_utils.update_bn(train[:4096].split(256), worker.model)
    return swarm


def run_peer(options: argparse.Namespace) -> None:
    shard = int(os.environ["MURMUR_SHARD"])
    workload = load(options.workload, options.data, len(options.replicas))
    worker = Worker(workload, options.rate, options.steps, options.seed)
    source, replica = workload.batches(shard, options.seed), options.replicas[shard]
    parts = RESNET_BATCH // workload.batch if options.workload == "resnet" else 1
    budget = options.bits and options.bits * len(worker.weights) / 8 / options.step_seconds
    settings = {"max_steps": options.steps, "scheduler": worker.schedulers, "budget": budget}
    with murmuration.join(worker.model, worker.optimizers, **settings, **compression_of(replica)) as swarm:
        pace = Pace(options.step_seconds)
        while not swarm.done:
            worker.backward(torch.cat([next(source) for _ in range(parts)]))
            pace.wait()
            worker.step()
    summary = swarm.finish()
    sent = 8 * summary["bytes_sent"] / len(worker.weights) / summary["steps"]
    print(json.dumps({"shard": shard, "replica": replica, "bits": sent, **scores(worker, swarm, options.data)}))
    if options.afterward and shard == 0:
        swarm = compress_afterward(worker, options.afterward, workload.shards[0])
        print(json.dumps({"afterward": options.afterward, **scores(worker, swarm, options.data)}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("workload", choices=["gpt", "diffusion", "resnet"])
    parser.add_argument("data", type=Path, help="a text file, or the folder of MNIST or CIFAR-10")
    parser.add_argument("replicas", nargs="+", help="one for each peer")
    parser.add_argument("--afterward", help="a replica into which shard 0 compresses its result without training")
    parser.add_argument("--bits", type=float, help="per parameter and step, summed over a peer's receivers")
    parser.add_argument("--rate", type=float, default=2e-3, help="the learning rate")
    parser.add_argument("--steps", type=int, default=1500)
    parser.add_argument("--step-seconds", type=float, default=0.05)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    run_peer(arguments)
