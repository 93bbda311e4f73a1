"""Measures how a swarm's best learning rate and its speed-up depend on the number of peers and on the batch size.

    python python/benchmarks/slow_link/tuning.py WORKLOAD --text TEXT --mnist MNIST --cifar CIFAR --cache FILE

Prints one JSON line per setting, with one seed. Rates are multiples of the best one of one machine.
Every receiver gets the same bits per sample, and every peer trains on the same number of samples.
"""

import argparse
import json
from dataclasses import replace
from pathlib import Path

import torch
from speed_up import BUDGETS, PEERS, WORKLOADS, Benchmark, Run, speed_up

# The number of peers, and the batch size of each as a multiple of one machine's.
SETTINGS = ((2, 1), (4, 1), (8, 1), (4, 0.5), (4, 2))


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    benchmark = Benchmark(options.text, options.mnist, options.cifar, options.cache)
    steps, first_rate = WORKLOADS[options.workload]
    losses, _ = benchmark.references(options.workload)
    rate = benchmark.tuned(Run(options.workload, "one machine", steps, first_rate, peers=1))["rate"]
    for peers, factor in SETTINGS:
        bits = round(BUDGETS[0] * factor * (peers - 1) / (PEERS - 1), 4)
        unchanged = Run(options.workload, "swarm", round(steps / factor), rate, peers, bits, batch_factor=factor)
        best = benchmark.best(unchanged)
        runs = {"best": best, "unchanged": unchanged, "doubled": replace(unchanged, rate=2 * rate)}
        speed_ups = {name: round(speed_up(benchmark.result(run)["loss"], losses), 2) for name, run in runs.items()}
        setting = {"workload": options.workload, "peers": peers, "batch": factor}
        print(json.dumps({**setting, "best_rate": best.rate / rate, "speed_up": speed_ups}), flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("workload", choices=WORKLOADS)
    for name in ("text", "mnist", "cifar"):
        parser.add_argument(f"--{name}", type=Path, required=True)
    parser.add_argument("--cache", type=Path, required=True, help="the file in which the swarm's runs are cached")
    main(parser.parse_args())
