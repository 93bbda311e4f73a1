"""Measures the speed-up with other numbers of peers, larger models and longer runs than those of speed_up.py.

    python python/benchmarks/slow_link/scaling.py GROUP --text TEXT --mnist MNIST --cifar CIFAR --cache FILE

Prints one JSON line per run, with one seed.
"""

import argparse
import json
from dataclasses import asdict, replace
from typing import Any

import torch
from speed_up import WORKLOADS, Benchmark, Run, argument_parser, speed_up, swarm_run

# A long run has four times the steps, and one machine's best learning rate for them.
MANY_PEERS_WORKLOADS: list[tuple[str, dict[str, Any]]] = [
    ("diffusion", {"steps": 3200, "rate": 0.002}),
    ("gpt", {"steps": 2400, "rate": 0.008}),
    *((name, {}) for name in ("diffusion", "gpt", "resnet")),
]
# Each run of the swarm comes with the lengths of one machine's runs. Each of those is twice the one before.
GROUPS: dict[str, list[tuple[Run, tuple[int, ...]]]] = {
    "two": [(replace(swarm_run(name, 0.35), peers=2), (1, 2, 4)) for name in ("gpt", "resnet", "diffusion")],
    "many": [
        (replace(swarm_run(name, bits), peers=peers, **length), (1, 2, 4, 8))
        for name, length in MANY_PEERS_WORKLOADS
        for bits in (0.35, 0.05)
        for peers in (4, 16)
    ],
    "large": [
        (Run("large-gpt", "swarm", 200, 0.0005, bits=0.35, batch_factor=0.5), (2, 4)),
        (Run("large-diffusion", "swarm", 200, 0.0005, bits=0.35, batch_factor=0.5), (2, 4)),
    ],
    "long": [(replace(swarm_run("muon", 0.05), steps=1200), (1, 2))],
}


def measure(benchmark: Benchmark, run: Run, lengths: tuple[int, ...], has_ddp: bool) -> dict[str, Any]:
    def best(system: str, peers: int, steps: int) -> Run:
        return benchmark.best(replace(run, system=system, peers=peers, steps=steps, bits=None))

    machines = [best("one machine", 1, length * run.steps) for length in lengths]
    losses = [benchmark.loss(each) for each in machines]
    ddp = speed_up(benchmark.loss(best("ddp", run.peers, run.steps)), losses, lengths[0]) if has_ddp else None
    return {**asdict(run), "swarm": benchmark.swarm_speed_up(run, machines), "ddp": ddp}


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    benchmark = Benchmark(options.text, options.mnist, options.cifar, options.cache)
    for run, lengths in GROUPS[options.group]:
        # Tuning DDP for the other runs would take longer than all the rest.
        is_short = run.steps == WORKLOADS.get(run.workload, (run.steps,))[0]
        has_ddp = is_short and (run.workload, run.peers) != ("resnet", 16)
        print(json.dumps(measure(benchmark, run, lengths, has_ddp)), flush=True)


if __name__ == "__main__":
    parser = argument_parser(__doc__)
    parser.add_argument("group", choices=GROUPS)
    main(parser.parse_args())
