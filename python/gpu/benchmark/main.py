"""The GPU benchmark. Without CUDA, it runs smaller models on the CPU, whose figures say nothing about a GPU."""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import torch
from corpus import write_corpus

IS_GPU = torch.cuda.is_available()
DEVICE_NAME = torch.cuda.get_device_name() if IS_GPU else "the CPU with smaller models, not on a GPU"
# The size of each model, the seconds of its step, and its steps.
OVERHEAD_CASES = [("126M", 0.1, 160), ("1B", 0.3, 128)] if IS_GPU else [("9M", 0.15, 40)]
SPEED_UP_SIZE, SPEED_UP_STEPS = ("34M", 500) if IS_GPU else ("1M", 16)
# What the link carries per parameter and step. The runs on a CPU are too short for a slow link.
BITS = 0.05 if IS_GPU else 2
LEARNING_RATE = 2e-3
PEERS = 4
CORPUS_BYTES = 10**8 if IS_GPU else 4 * 10**6
# Only a measurement that hangs takes this long.
TIMEOUT = 240

Figures = dict[str, Any]


class MeasurementError(Exception):
    pass


@dataclass
class Runner:
    folder: Path
    """Where the scripts run."""
    out: Path

    def measure(self, script: str, name: str, peers: int, **case: object) -> Figures:
        """Runs a script as each of the peers, and records the figures that the first has reported."""
        began = time.perf_counter()
        murmur = [sys.executable, "-m", "murmuration"]
        launcher = [*murmur, "exec", f"--peers={peers}", f"--out={self.out / name}", "--"] if peers > 1 else []
        case |= {"name": name, "peers": peers, "bits": BITS}
        self._run([*launcher, sys.executable, Path(__file__).with_name(script).absolute(), json.dumps(case)], name)
        figures: Figures = json.loads((self.folder / f"{name}.json").read_text())
        run = {"device": DEVICE_NAME, "torch": torch.__version__, "took": round(time.perf_counter() - began)}
        with (self.out / "results.jsonl").open("a") as file:
            print(json.dumps(run | case | figures), file=file)
        return figures

    def _run(self, command: list[str | Path], name: str) -> None:
        log = self.out / f"{name}.log"
        place: dict[str, Any] = {"cwd": self.folder, "env": {**os.environ, "OMP_NUM_THREADS": "1"}, "process_group": 0}
        with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output, **place) as process:
            try:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(TIMEOUT)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        if process.returncode != 0:
            raise MeasurementError(f"{name} has failed, or has taken more than {TIMEOUT} seconds. See {log}.")


def print_overhead(runner: Runner, size: str, step_seconds: float, steps: int, replica: str) -> None:
    case = {"size": size, "step_seconds": step_seconds, "steps": steps, "is_compressed": replica == "compressed"}
    run = runner.measure("overhead.py", f"{size}-{replica}", 2, **case)
    lines = {
        "step alone": f"{1000 * run['step_seconds']:.0f} ms",
        "computing": f"{run['computing']:.1%} of the time, and {run['late_computing']:.1%} in the last quarter",
        "steps per pass": f"{run['pass_steps']:.0f}, and {run['late_pass_steps']:.0f} in the last quarter",
        "sidecar's cores": f"{run['sidecar_cores']:.1f} busy, of {run['cores']}",
        "its main thread": f"{run['main_thread_share']:.0%} of that work",
        "added memory": f"host {run['host_bytes'] / 1e9:.2f} GB, device {run['device_bytes'] / 1e9:.2f} GB",
        "join, finish": f"{run['join_seconds']:.1f} s, {run['finish_seconds']:.1f} s",
        "warnings": ", ".join(run["warnings"]) or "none",
    }
    print_block(f"{size} parameters, {replica}", lines)


def print_speed_up(runner: Runner) -> None:
    def train(name: str, peers: int, steps: int) -> Figures:
        case = {"size": SPEED_UP_SIZE, "steps": steps, "learning_rate": LEARNING_RATE}
        return runner.measure("convergence.py", name, peers, **case)

    swarm = train("swarm", PEERS, SPEED_UP_STEPS)
    # These count only their steps, so they may share the GPU.
    with ThreadPoolExecutor() as pool:
        alone = list(pool.map(lambda factor: train(f"alone-{factor}", 1, factor * SPEED_UP_STEPS), (PEERS, 2, 1)))
    losses, steps = ([each[key] for each in alone] for key in ("loss", "time_in_steps"))
    # The steps in which one machine would reach the swarm's loss, if that lies between its own.
    needed = np.exp(np.interp(swarm["loss"], losses, np.log(steps)))
    bound = "at least " if swarm["loss"] < losses[0] else "at most " if swarm["loss"] > losses[-1] else ""
    lines = {
        f"{PEERS} peers": f"loss {swarm['loss']:.3f} in the time of {swarm['time_in_steps']:.0f} steps, with finish",
        "one machine": ", ".join(f"{loss:.3f} in {count}" for loss, count in zip(losses[::-1], steps[::-1])),
        "speed-up": f"{bound}{needed / swarm['time_in_steps']:.2f}",
        "warnings": ", ".join(swarm["warnings"]) or "none",
    }
    print_block(f"{SPEED_UP_SIZE} parameters, {PEERS} peers", lines)


def print_block(title: str, lines: dict[str, str]) -> None:
    print(f"\n{title}", *(f"  {name:18}{value}" for name, value in lines.items()), sep="\n", flush=True)


def main() -> int:
    print(f"PyTorch {torch.__version__} runs on {DEVICE_NAME}.", flush=True)
    overheads = {
        f"{case[0]}-{replica}": (*case, replica) for case in OVERHEAD_CASES for replica in ("dense", "compressed")
    }
    names = [*overheads, "speed-up"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=names, default=names, help="the measurements to run")
    parser.add_argument("--out", type=Path, default="runs/gpu-benchmark", metavar="FOLDER", help="default: %(default)s")
    options = parser.parse_args()
    source = str(Path(__file__).absolute().parents[2] / "src")
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [source, os.environ.get("PYTHONPATH")]))
    options.out.mkdir(parents=True, exist_ok=True)
    status = 0
    with tempfile.TemporaryDirectory() as folder:
        runner = Runner(Path(folder), options.out.absolute())
        write_corpus(runner.folder, CORPUS_BYTES)
        for name in options.only:
            try:
                print_overhead(runner, *overheads[name]) if name in overheads else print_speed_up(runner)
            except MeasurementError as error:
                print(f"\n{error}", flush=True)
                status = 1
    print(f"\nThe figures are in {options.out}, with the reports and the logs, which explain any warnings.")
    return status


if __name__ == "__main__":
    sys.exit(main())
