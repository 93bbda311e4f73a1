"""Measures the speed-up of four sites whose data differs, as speed_up.py does. Prints one JSON line per run.

    python python/benchmarks/slow_link/sites.py real|milder --text TEXT --mnist MNIST --cifar CIFAR --cache FILE

Real peers have one seed, and need the machine to themselves.
"""

import json
from dataclasses import replace

import torch
from speed_up import Benchmark, argument_parser, speed_up, swarm_run

RUNS = {
    "real": [replace(swarm_run("classes", bits), system="real") for bits in (None, 0.35, 0.05)],
    "milder": [swarm_run(workload, 0.35) for workload in ("dirichlet", "texts")],
}

if __name__ == "__main__":
    parser = argument_parser(__doc__)
    parser.add_argument("runs", choices=RUNS)
    options = parser.parse_args()
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    benchmark = Benchmark(options.text, options.mnist, options.cifar, options.cache)
    for run in RUNS[options.runs]:
        losses, ddp = benchmark.references(run.workload)
        result = benchmark.result(run) if run.system == "real" else benchmark.mean(run)
        speed_ups = {"swarm": speed_up(result["loss"], losses), "ddp": speed_up(ddp["loss"], losses)}
        print(json.dumps({"workload": run.workload, "limit": run.bits, **speed_ups, **result}), flush=True)
