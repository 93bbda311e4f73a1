"""Trains a model above 2^23 parameters on one core per process, without pacing and without a budget.

    murmur exec --peers 2 -- python python/benchmarks/slow_link/large.py gpt TEXT swarm --steps 400 --rate 0.001
    python python/benchmarks/slow_link/large.py gpt TEXT alone --steps 800 --rate 0.001

`alone` has all the data, and `ddp` takes the batches of all peers. Prints one JSON line with the validation loss and
the seconds from before `join` to the final model. A swarm needs Linux, and a core for each peer.
"""

import argparse
import contextlib
import json
import os
import time
from pathlib import Path

import models
import torch
from workloads import Worker, Workload, load

import murmuration


@torch.no_grad()
def scores(worker: Worker, workload: Workload) -> dict[str, float]:
    if not isinstance(worker.model, models.Classifier):
        return {"loss": worker.validation_loss()}
    is_right = worker.model.logits(workload.validation).argmax(1) == workload.validation[:, 0]
    return {"loss": worker.validation_loss(), "accuracy": is_right.double().mean().item()}


def main(options: argparse.Namespace) -> None:
    is_swarm, shard = options.system == "swarm", int(os.environ.get("MURMUR_SHARD", 0))
    if is_swarm:
        # The sidecar inherits this core.
        os.sched_setaffinity(0, [sorted(os.sched_getaffinity(0))[shard]])
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    peers = 1 if options.system == "alone" else options.peers
    workload = load(f"large-{options.workload}", options.data, peers)
    worker = Worker(workload, options.rate, options.steps, options.seed)
    sources = [workload.batches(each, options.seed) for each in ([shard] if is_swarm else range(peers))]
    began = time.monotonic()
    with murmuration.join(worker.model, worker.optimizers) if is_swarm else contextlib.nullcontext() as swarm:
        worker.train(sources, options.steps)
    seconds = time.monotonic() - began
    final = scores(worker, workload)
    if swarm is not None:
        swarm.log(**final)
    print(json.dumps({"seconds": seconds, "parameters": len(worker.weights), **final}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("workload", choices=["gpt", "diffusion", "classes", "recommender"])
    parser.add_argument("data", type=Path, help="a text file for gpt, and otherwise the folder of MNIST")
    parser.add_argument("system", choices=["swarm", "alone", "ddp"])
    parser.add_argument("--steps", type=int, required=True)
    parser.add_argument("--rate", type=float, required=True, help="the learning rate")
    parser.add_argument("--peers", type=int, default=2)
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
