"""Measures how many times fewer steps a swarm needs than one machine with all the data.

    python python/benchmarks/slow_link/speed_up.py WORKLOAD --text TEXT --mnist MNIST --cifar CIFAR --cache FILE

Prints one JSON line for DDP and one for each budget. The runs without a swarm are cached in references.jsonl,
next to this script. After changing a workload, delete its lines there.
"""

import argparse
import functools
import itertools
import json
import math
import statistics
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import references
import simulation
import torch
from workloads import Worker, load

# The steps per peer, and the learning rate at which the search begins.
WORKLOADS = {
    "gpt": (600, 0.004),
    "muon": (300, 0.016),
    "resnet": (400, 0.025),
    "lora": (300, 0.002),
    "finetune": (100, 0.002),
    "diffusion": (800, 0.004),
    "recommender": (800, 0.04),
    "classes": (600, 0.004),
}
BITS = (None, 0.05, 0.015)
# The lengths of one machine's runs, as multiples of the steps per peer.
LENGTHS = (0.25, 0.5, 1, 2, 4)
# The first seed chooses the learning rate. Seed 0 is reserved for tuning the exchange.
SEEDS = (1, 2)
PEERS = 4
REFERENCES = Path(__file__).with_name("references.jsonl")


@dataclass(frozen=True)
class Run:
    workload: str
    system: str
    steps: int
    rate: float
    peers: int = PEERS
    bits: float | None = None
    seed: int = SEEDS[0]


@dataclass(frozen=True)
class Benchmark:
    text: Path
    mnist: Path
    cifar: Path
    cache: Path

    def result(self, run: Run) -> dict[str, Any]:
        """Trains, unless the result is cached."""
        file = self.cache if run.system == "swarm" else REFERENCES
        for line in map(json.loads, file.read_text().splitlines() if file.exists() else []):
            if line["run"] == asdict(run):
                return dict(line["result"])
        result = self._train(run)
        with file.open("a") as lines:
            print(json.dumps({"run": asdict(run), "result": result}), file=lines)
        return result

    def tuned(self, run: Run) -> dict[str, Any]:
        """Doubles or halves the learning rate until it beats both neighbors. Returns the mean over the seeds."""
        while True:
            candidates = [replace(run, rate=factor * run.rate) for factor in (1, 0.5, 2)]
            best = min(candidates, key=lambda each: self.result(each)["loss"])
            if best == run:
                break
            run = best
        # A rate at the edge of stability may fail on another seed.
        lower = replace(run, rate=run.rate / 2)
        if self.result(lower)["loss"] < self._mean_loss(run):
            run = min(run, lower, key=self._mean_loss)
        results = [self.result(replace(run, seed=seed)) for seed in SEEDS]
        means = {key: statistics.fmean(each[key] for each in results) for key in results[0] if key != "warnings"}
        return {
            **means,
            "rate": run.rate,
            "warnings": sorted({w for each in results for w in each.get("warnings", [])}),
        }

    def references(self, workload: str) -> tuple[list[float], dict[str, Any]]:
        """Returns the losses of one machine at `LENGTHS`, and the result of DDP."""
        steps, rate = WORKLOADS[workload]
        losses = []
        for length in LENGTHS:
            result = self.tuned(Run(workload, "one machine", round(length * steps), rate, peers=1))
            losses.append(result["loss"])
            rate = result["rate"]
        return losses, self.tuned(Run(workload, "ddp", steps, rate))

    def measure(self, workload: str) -> list[dict[str, Any]]:
        losses, ddp = self.references(workload)
        rows = [{"system": "ddp", **ddp}]
        # A swarm adds up more than the mean of its peers' steps, so its best rate tends to be lower.
        rate = ddp["rate"] / 2
        for limit in BITS:
            swarm = self.tuned(Run(workload, "swarm", WORKLOADS[workload][0], rate, bits=limit))
            rate = swarm["rate"]
            rows.append({"system": "swarm", "limit": limit, **swarm})
        return [{"workload": workload, "speed_up": speed_up(row["loss"], losses), **row} for row in rows]

    def _mean_loss(self, run: Run) -> float:
        return statistics.fmean(self.result(replace(run, seed=seed))["loss"] for seed in SEEDS)

    def _train(self, run: Run) -> dict[str, Any]:
        data = {"resnet": self.cifar, "diffusion": self.mnist, "classes": self.mnist}.get(run.workload, self.text)
        workload = _load(run.workload, data, run.peers)
        sources = [workload.batches(shard, run.seed) for shard in range(run.peers)]
        workers = [
            Worker(workload, run.rate, run.steps, run.seed) for _ in range(run.peers if run.system == "swarm" else 1)
        ]
        summary = {}
        if run.system == "swarm":
            summary = simulation.train(workers, sources, run.steps, run.bits)
        else:
            references.synchronous(workers[0], sources, run.steps)
        loss = workers[0].validation_loss()
        return {"loss": round(loss, 5) if math.isfinite(loss) else math.inf, **summary}


_load = functools.lru_cache(maxsize=1)(load)


def speed_up(loss: float, losses: list[float]) -> float:
    """Returns the length at which one machine reaches a loss. The curve is linear in the logarithm of the length."""
    segments = list(itertools.pairwise(zip(LENGTHS, losses, strict=True)))
    (short, high), (long, low) = next((each for each in segments if loss >= each[1][1]), segments[-1])
    return float(short * (long / short) ** ((high - loss) / (high - low)))


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    benchmark = Benchmark(options.text, options.mnist, options.cifar, options.cache)
    for row in benchmark.measure(options.workload):
        print(json.dumps(row))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("workload", choices=WORKLOADS)
    for name in ("text", "mnist", "cifar"):
        parser.add_argument(f"--{name}", type=Path, required=True)
    parser.add_argument("--cache", type=Path, required=True, help="the file in which the swarm's runs are cached")
    main(parser.parse_args())
