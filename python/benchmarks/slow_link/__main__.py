"""Trains a small model with the bits per parameter and step that large models get on home links.

    murmur exec --peers 4 -- python python/benchmarks/slow_link gpt TEXT swarm --bits 0.05
    python python/benchmarks/slow_link gpt TEXT alone | ddp

Prints one JSON line with the validation loss. A peer of the swarm adds the bits that it has written to its sockets.
"""

import argparse
import json
import time
from pathlib import Path

import references
import torch
from speed_up import WORKLOADS
from workloads import Worker, Workload, load

import murmuration


def train_in_swarm(worker: Worker, workload: Workload, options: argparse.Namespace) -> dict[str, object]:
    parameters = len(worker.weights)
    budget = options.bits and options.bits * parameters / 8 / options.step_seconds
    with murmuration.join(worker.model, worker.optimizers, budget=budget) as swarm:
        source, due = workload.batches(swarm.shard, options.seed), time.monotonic()
        for _ in range(options.steps):
            worker.backward(next(source))
            # Steps take a fixed time, so that a budget in bytes per second means the same on any machine.
            due += options.step_seconds
            time.sleep(max(0.0, due - time.monotonic()))
            worker.step()
    summary = swarm.finish()
    bits = 8 * summary["bytes_sent"] / parameters / options.steps
    return {"bits": bits, "complete": summary["complete"], "warnings": summary["warnings"]}


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    workload = load(options.workload, options.data, options.peers)
    sources = [workload.batches(shard, options.seed) for shard in range(options.peers)]
    worker = Worker(workload, options.rate, options.steps, options.seed)
    result = {}
    if options.system == "swarm":
        result = train_in_swarm(worker, workload, options)
    else:
        references.synchronous(worker, sources if options.system == "ddp" else sources[:1], options.steps)
    print(json.dumps({"loss": worker.validation_loss(), **result}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("workload", choices=WORKLOADS)
    parser.add_argument(
        "data", type=Path, help="CIFAR-10 for resnet, MNIST for diffusion and classes, or else a text file"
    )
    parser.add_argument("system", choices=["swarm", "alone", "ddp"])
    parser.add_argument("--bits", type=float, help="per parameter and step, summed over a peer's receivers")
    parser.add_argument("--rate", type=float, default=2e-3, help="the learning rate")
    parser.add_argument("--peers", type=int, default=4)
    parser.add_argument("--steps", type=int, default=1500)
    parser.add_argument("--step-seconds", type=float, default=0.05)
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
