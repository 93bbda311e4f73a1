"""Trains the GPT on peers of unequal speed, which share one schedule and draw from the whole text.

    murmur exec --peers 4 -- python python/benchmarks/slow_link/unequal.py TEXT --speeds 1 1 2 4

A peer prints one JSON line with the validation loss, its steps, and the Unix times of its first and last step.
"""

import argparse
import json
import os
import time
from pathlib import Path

import torch
from workloads import Worker, load

import murmuration


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    shard, peers = int(os.environ["MURMUR_SHARD"]), len(options.speeds)
    workload = load("gpt", options.text, 1)
    source = workload.batches(0, 100 * options.seed + shard)
    # The founders of a run without its last peer take the steps of that peer too.
    founders = peers - 1 if options.join_after else peers
    max_steps = options.steps * peers // founders
    worker = Worker(workload, options.rate, max_steps, options.seed)
    if shard >= founders:
        time.sleep(options.join_after)
    settings = {"peers": max(founders, shard + 1), "max_steps": max_steps, "scheduler": worker.schedulers}
    with murmuration.join(worker.model, worker.optimizers, **settings) as swarm:
        began = due = time.time()
        while not swarm.done:
            worker.backward(next(source))
            due += 1 / options.speeds[shard]
            time.sleep(max(0.0, due - time.time()))
            worker.step()
        ended = time.time()
    summary = swarm.finish()
    times = {"began": began, "ended": ended, "finished": time.time()}
    print(json.dumps({"shard": shard, "loss": worker.validation_loss(), "steps": summary["steps"], **times}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("text", type=Path)
    parser.add_argument("--speeds", type=float, nargs="+", required=True, help="steps per second of each peer")
    parser.add_argument("--join-after", type=float, default=0, help="seconds by which the last peer is late")
    parser.add_argument("--rate", type=float, default=2e-3, help="the learning rate")
    parser.add_argument("--steps", type=int, default=1500, help="per peer")
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
