"""Measures how many times fewer steps a swarm needs than one machine with all the data.

    python python/benchmarks/slow_link/speed_up.py WORKLOAD --text TEXT --mnist MNIST --cifar CIFAR --cache FILE

Prints one JSON line for each system and budget. With --real, it instead repeats one simulated run with real peers,
which need the machine to themselves. The runs without a swarm are cached in references.jsonl, next to this script.
After changing a workload, delete its lines there.
"""

from __future__ import annotations

import argparse
import functools
import itertools
import json
import math
import statistics
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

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
    "dirichlet": (600, 0.004),
    "texts": (400, 0.004),
}
# The swarm's learning rate at every budget. Each is one machine's best for 1, 2 or 4 times the steps.
SWARM_RATES = {
    "gpt": 0.008,
    "muon": 0.016,
    "resnet": 0.00625,
    "lora": 0.002,
    "finetune": 0.001,
    "diffusion": 0.004,
    "recommender": 0.04,
    "classes": 0.004,
    "dirichlet": 0.004,
    "texts": 0.004,
}
BUDGETS = (0.05, 0.015)
SWARM_BUDGETS = (None, 0.35, *BUDGETS)
# The budgets at which the swarm also runs with one machine's learning rate for the same steps.
UNCHANGED_BUDGETS = (0.35, 0.05)
STEP_SECONDS = 0.05
# Four real peers on two cores can keep this pace.
REAL_STEP_SECONDS = {"gpt": 0.1, "muon": 0.1, "resnet": 0.07, "lora": 0.1, "finetune": 0.4}
# The lengths of one machine's runs, as multiples of the steps per peer. Each is twice the one before.
LENGTHS = (0.25, 0.5, 1, 2, 4)
# The first seed chooses the learning rate. Seed 0 is reserved for tuning the exchange.
SEEDS = (1, 2)
PEERS = 4
# A simulated swarm with a budget, a real one with a budget, and a simulated one whose link has the rate of the budget.
SWARM_SYSTEMS = ("swarm", "real", "link")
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
    batch_factor: float = 1

    def neighbors(self) -> list[Run]:
        return [replace(self, rate=factor * self.rate) for factor in (0.5, 2)]

    def with_batch(self, factor: float) -> Run:
        """Multiplies the batch size, and keeps the number of samples."""
        return replace(self, steps=round(self.steps / factor), batch_factor=factor * self.batch_factor)


@dataclass(frozen=True)
class Benchmark:
    text: Path
    mnist: Path
    cifar: Path
    cache: Path

    def result(self, run: Run) -> dict[str, Any]:
        """Trains, unless the result is cached."""
        if (run.workload, run.peers) == ("dirichlet", 1):
            run = replace(run, workload="classes")
        file = self.cache if run.system in SWARM_SYSTEMS else REFERENCES
        for line in map(json.loads, file.read_text().splitlines() if file.exists() else []):
            if Run(**line["run"]) == run:
                return dict(line["result"])
        result = self._train(run)
        with file.open("a") as lines:
            print(json.dumps({"run": asdict(run), "result": result}), file=lines)
        return result

    def loss(self, run: Run) -> float:
        return float(self.result(run)["loss"])

    def mean(self, run: Run) -> dict[str, Any]:
        """Returns the mean over the seeds, and the warnings of all."""
        results = [self.result(replace(run, seed=seed)) for seed in SEEDS]
        means = {key: statistics.fmean(each[key] for each in results) for key in results[0] if key != "warnings"}
        return {**means, "warnings": sorted({code for each in results for code in each.get("warnings", [])})}

    def best(self, run: Run) -> Run:
        """Halves or doubles the learning rate, until neither helps."""
        best = min([run, *run.neighbors()], key=self.loss)
        return run if best == run else self.best(best)

    def tuned(self, run: Run) -> dict[str, Any]:
        """Returns the mean over the seeds with the best learning rate."""
        run = self.best(run)
        # A rate at the edge of stability may fail on another seed.
        lower = replace(run, rate=run.rate / 2)
        if self.result(lower)["loss"] < self._mean_loss(run):
            run = min(run, lower, key=self._mean_loss)
        return {**self.mean(run), "rate": run.rate}

    def retuned(self, run: Run) -> Run:
        """Also tunes the batch size of one machine, for the same samples, and its learning rate in finer steps."""
        best = start = self.best(run)
        for growth in (2, 0.5):
            while self.loss(other := self.best(best.with_batch(growth))) < self.loss(best):
                best = other
            if best != start:
                break
        return min((replace(best, rate=factor * best.rate) for factor in (1, 2**0.5, 2**-0.5)), key=self.loss)

    def swarm_speed_up(self, run: Run, machines: list[Run]) -> float:
        """Compares a swarm with runs of one machine. A speed-up above the number of peers gets a retuned machine."""
        loss, losses = self.loss(run), [self.loss(each) for each in machines]
        for index, machine in enumerate(machines):
            if machine.steps == run.peers * run.steps and loss < losses[index]:
                losses[index] = self.loss(self.retuned(machine))
        return speed_up(loss, losses, machines[0].steps / run.steps)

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
        rows = [{"system": "ddp", "speed_up": speed_up(ddp["loss"], losses), **ddp}]
        rows += [{"system": "swarm", **self.measure_swarm(swarm_run(workload, bits))} for bits in SWARM_BUDGETS]
        steps, rate = WORKLOADS[workload]
        own_rate = self.tuned(Run(workload, "one machine", steps, rate, peers=1))["rate"]
        unchanged = [replace(swarm_run(workload, bits), rate=own_rate) for bits in UNCHANGED_BUDGETS]
        rows += [{"system": "unchanged", **self.measure_swarm(run)} for run in unchanged]
        return [{"workload": workload, **row} for row in rows]

    def compare_with_real(self, workload: str) -> dict[str, Any]:
        """Returns the speed-ups of a simulated and of a real swarm, with 0.05 bits."""
        run = swarm_run(workload, BUDGETS[0])
        simulated, real = (self.measure_swarm(each)["speed_up"] for each in (run, replace(run, system="real")))
        return {"workload": workload, "simulated": simulated, "real": real}

    def measure_swarm(self, run: Run) -> dict[str, Any]:
        """Compares one run with the best runs of one machine that have the same seed."""
        alone = Run(run.workload, "one machine", *WORKLOADS[run.workload], peers=1)
        machines = []
        for length in LENGTHS:
            alone = self.best(replace(alone, steps=round(length * run.steps)))
            machines.append(alone)
        return {"limit": run.bits, "speed_up": self.swarm_speed_up(run, machines), **self.result(run)}

    def _mean_loss(self, run: Run) -> float:
        return float(self.mean(run)["loss"])

    def _train(self, run: Run) -> dict[str, Any]:
        name = run.workload.removeprefix("large-")
        data = self.mnist if name in ("diffusion", "classes", "dirichlet") else self.text
        data = self.cifar if name == "resnet" else data
        if run.system == "link" and run.bits is not None:
            parameters = len(Worker(_load(run.workload, data, run.peers), run.rate, run.steps, run.seed).weights)
            uplink = f"--uplink={run.bits * parameters / STEP_SECONDS / 1000:.1f}kbit"
            return _train_swarm(replace(run, bits=None), data, uplink)
        if run.system in SWARM_SYSTEMS:
            return _train_swarm(run, data)
        workload = _load(run.workload, data, run.peers)
        workload = replace(workload, batch=round(run.batch_factor * workload.batch))
        sources = [workload.batches(shard, run.seed) for shard in range(run.peers)]
        worker = Worker(workload, run.rate, run.steps, run.seed)
        worker.train(sources, run.steps)
        loss = worker.validation_loss()
        return {"loss": round(loss, 5) if math.isfinite(loss) else math.inf}


_load = functools.lru_cache(maxsize=1)(load)


def swarm_run(workload: str, bits: float | None) -> Run:
    return Run(workload, "swarm", WORKLOADS[workload][0], SWARM_RATES[workload], bits=bits)


def _train_swarm(run: Run, data: Path, *link: str) -> dict[str, Any]:
    is_real = run.system == "real"
    seconds = REAL_STEP_SECONDS.get(run.workload, STEP_SECONDS) if is_real else STEP_SECONDS
    simulation = [] if is_real else [f"--step={seconds}s", "--latency=12ms", "--coding=free", f"--seed={run.seed}"]
    flags = {"rate": run.rate, "bits": run.bits, "steps": run.steps, "seed": run.seed, "step-seconds": seconds}
    flags |= {"peers": run.peers, "batch-factor": run.batch_factor}
    script = [sys.executable, str(Path(__file__).parent), run.workload, str(data), "swarm"]
    with tempfile.TemporaryDirectory() as out:
        launcher = [
            sys.executable,
            "-m",
            "murmuration",
            "exec",
            f"--peers={run.peers}",
            f"--out={out}",
            *simulation,
            *link,
            "--",
        ]
        command = [*launcher, *script, *(f"--{name}={value}" for name, value in flags.items() if value is not None)]
        # A swarm whose peers end with different models fails, but still has a result.
        ran = subprocess.run(command, check=False, capture_output=True, text=True)
        results = [json.loads(line[len("[0] ") :]) for line in ran.stdout.splitlines() if line.startswith("[0] {")]
        if not results:
            raise RuntimeError(ran.stderr)
        events = [json.loads(line) for line in next(Path(out).glob("*/events.jsonl")).read_text().splitlines()]
    return _swarm_result(results[0], events, run.steps, seconds)


def _swarm_result(
    printed: dict[str, Any], events: list[dict[str, Any]], steps: int, step_seconds: float
) -> dict[str, Any]:
    def of_type(name: str) -> list[dict[str, Any]]:
        return [each for each in events if each["type"] == name]

    def most_bits(records: list[dict[str, Any]]) -> float:
        return float(8 * max(each["bytesSent"] for each in records) / printed["parameters"] / steps)

    bits, began = most_bits(of_type("logged")), of_type("started")[0]["atMs"]
    trained, ended = (max(each["atMs"] for each in of_type(name)) for name in ("logged", "finished"))
    warned = [each["atMs"] - began for each in of_type("warning") if each["code"] == "LINK_TOO_SLOW"]
    return {
        "loss": round(printed["loss"], 5) if math.isfinite(printed["loss"]) else math.inf,
        "bits": bits,
        "seconds": (ended - began) / 1000,
        "closing_seconds": (ended - trained) / 1000,
        "share_before_warning": warned[0] / (1000 * steps * step_seconds) if warned else 1,
        "complete": printed["complete"],
        "warnings": sorted({each["code"] for each in of_type("warning")}),
    }


def speed_up(loss: float, losses: list[float], shortest: float = LENGTHS[0]) -> float:
    """Returns the length at which one machine reaches a loss. The curve is linear in the logarithm of the length."""
    segments = list(itertools.pairwise((shortest * 2**index, each) for index, each in enumerate(losses)))
    (short, high), (long, low) = next((each for each in segments if loss >= each[1][1]), segments[-1])
    return float(short * (long / short) ** ((high - loss) / (high - low)))


def argument_parser(description: str) -> argparse.ArgumentParser:
    """Returns a parser with the paths that a `Benchmark` needs."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("text", "mnist", "cifar"):
        parser.add_argument(f"--{name}", type=Path, required=True)
    parser.add_argument("--cache", type=Path, required=True, help="the file in which the swarm's runs are cached")
    return parser


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    benchmark = Benchmark(options.text, options.mnist, options.cifar, options.cache)
    if options.real:
        print(json.dumps(benchmark.compare_with_real(options.workload)))
    else:
        for row in benchmark.measure(options.workload):
            print(json.dumps(row))


if __name__ == "__main__":
    parser = argument_parser(__doc__)
    parser.add_argument("workload", choices=WORKLOADS)
    parser.add_argument("--real", action="store_true", help="compare one simulated run with real peers")
    main(parser.parse_args())
