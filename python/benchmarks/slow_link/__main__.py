"""Trains a small model with the bits per parameter and step that large models get on home links.

    murmur exec --peers 4 -- python python/benchmarks/slow_link gpt TEXT swarm --bits 0.05
    murmur exec --peers 4 --step 50ms -- python python/benchmarks/slow_link gpt TEXT swarm --bits 0.05
    python python/benchmarks/slow_link gpt TEXT alone | ddp

Prints one JSON line with the validation loss. A peer of the swarm adds the bits that it has written to its sockets.
"""

import argparse
import json
import os
from dataclasses import replace
from pathlib import Path

import torch
from pacing import Pace
from speed_up import WORKLOADS
from workloads import Worker, Workload, load

import murmuration


def train_in_swarm(worker: Worker, workload: Workload, options: argparse.Namespace) -> dict[str, object]:
    parameters = len(worker.weights)
    budget = options.bits and options.bits * parameters / 8 / options.step_seconds
    with murmuration.join(worker.model, worker.optimizers, budget=budget) as swarm:
        source, pace = workload.batches(swarm.shard, options.seed), Pace(options.step_seconds)
        for _ in range(options.steps):
            worker.backward(next(source))
            pace.wait()
            worker.step()
        # This event has the bytes before the closing passes.
        swarm.log(trained=1)
    summary = swarm.finish()
    bits = 8 * summary["bytes_sent"] / parameters / options.steps
    return {"bits": bits, "parameters": parameters, "complete": summary["complete"], "warnings": summary["warnings"]}


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    workload = load(options.workload, options.data, options.peers)
    workload = replace(workload, batch=round(options.batch_factor * workload.batch))
    sources = [workload.batches(shard, options.seed) for shard in range(options.peers)]
    worker = Worker(workload, options.rate, options.steps, options.seed)
    result = {}
    if options.system == "swarm":
        result = train_in_swarm(worker, workload, options)
    else:
        worker.train(sources if options.system == "ddp" else sources[:1], options.steps)
    # All peers have the same model, and sixteen validations at once would take many gigabytes.
    if os.environ.get("MURMUR_SHARD", "0") == "0":
        print(json.dumps({"loss": worker.validation_loss(), **result}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("workload", choices=[*WORKLOADS, "large-gpt", "large-diffusion"])
    parser.add_argument(
        "data", type=Path, help="CIFAR-10 for resnet, MNIST for diffusion and classes, or else a text file"
    )
    parser.add_argument("system", choices=["swarm", "alone", "ddp"])
    parser.add_argument("--bits", type=float, help="per parameter and step, summed over a peer's receivers")
    parser.add_argument("--rate", type=float, default=2e-3, help="the learning rate")
    parser.add_argument("--peers", type=int, default=4)
    parser.add_argument("--steps", type=int, default=1500)
    parser.add_argument("--step-seconds", type=float, default=0.05)
    parser.add_argument("--batch-factor", type=float, default=1)
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
