"""Checks a speed-up above the number of peers against one machine whose batch size is tuned too.

    python python/benchmarks/slow_link/superlinear.py --text TEXT --mnist MNIST --cifar CIFAR --cache FILE

That machine takes as many samples as the whole swarm. Prints one JSON line per run of the swarm, with one seed.
"""

import argparse
import json
from dataclasses import asdict, replace
from typing import Any

import torch
from speed_up import Benchmark, Run, argument_parser, swarm_run

RUNS = [
    swarm_run("resnet", 0.35),
    replace(swarm_run("diffusion", 0.35), peers=2),
    replace(swarm_run("diffusion", 0.35), steps=3200, rate=0.002),
]


def measure(benchmark: Benchmark, run: Run) -> dict[str, Any]:
    tuned = benchmark.best(Run(run.workload, "one machine", run.peers * run.steps, run.rate, peers=1))
    retuned = benchmark.retuned(tuned)
    losses = {"loss": run, "tuned_loss": tuned, "retuned_loss": retuned}
    return {
        **asdict(run),
        **{name: benchmark.loss(each) for name, each in losses.items()},
        "retuned_batch_factor": retuned.batch_factor,
    }


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    benchmark = Benchmark(options.text, options.mnist, options.cifar, options.cache)
    for run in RUNS:
        print(json.dumps(measure(benchmark, run)), flush=True)


if __name__ == "__main__":
    main(argument_parser(__doc__).parse_args())
