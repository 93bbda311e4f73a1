"""Measures how many times as fast as one machine a swarm with default settings is, by the clock, on a slow link.

    python python/benchmarks/slow_link/on_link.py WORKLOAD --text TEXT --mnist MNIST --cifar CIFAR --cache FILE

The time runs from the first step until the last peer has the final model. Prints one JSON line for each link.
"""

import argparse
import json
from dataclasses import replace
from typing import Any

import torch
from speed_up import STEP_SECONDS, WORKLOADS, Benchmark, argument_parser, swarm_run

# The bits per parameter and step that a peer's uplink carries.
LINKS = (0.35, 0.05, 0.015)


def measure(benchmark: Benchmark, workload: str, bits: float) -> dict[str, Any]:
    run = replace(swarm_run(workload, bits), system="link")
    result = benchmark.measure_swarm(run)
    by_clock = result["speed_up"] * run.steps * STEP_SECONDS / result["seconds"]
    return {"workload": workload, "by_clock": by_clock, **result}


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    benchmark = Benchmark(options.text, options.mnist, options.cifar, options.cache)
    for bits in LINKS:
        print(json.dumps(measure(benchmark, options.workload, bits)), flush=True)


if __name__ == "__main__":
    parser = argument_parser(__doc__)
    parser.add_argument("workload", choices=WORKLOADS)
    main(parser.parse_args())
