"""Measures the memory and the sync time of peers with synthetic steps.

    python python/benchmarks/scale.py 100e6                    # two peers with 20 Mbit/s each
    python python/benchmarks/scale.py 500e6 --late --state     # the second peer joins late; the first checkpoints
    python python/benchmarks/scale.py 100e6 --compress         # the first peer is 80% sparse with 4 bits

A step adds noise to every weight and then sleeps, like a loop that waits for its GPU. The time for which a sync blocks
the loop is given in plain copies of the weights to host memory, timed by the same process before it joins.
"""

import argparse
import json
import os
import secrets
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import psutil
import torch
from torch import nn

import murmuration

TENSOR_SIZE = 5_000_000
SHAPE = (3125, 1600)


class SyntheticOptimizer(torch.optim.Optimizer):
    """Adds noise to the weights, without gradients or state."""

    def __init__(self, parameters: nn.ParameterList, seconds: float) -> None:
        super().__init__(parameters, {})
        self.noise = torch.randn(TENSOR_SIZE + 1000)
        self.seconds = seconds
        self.ended = 0.0

    @torch.no_grad()
    def step(self, closure: None = None) -> None:
        began = time.perf_counter()
        for parameter in self.param_groups[0]["params"]:
            shift = int(torch.randint(1000, ()))
            parameter.add_(self.noise[shift : shift + TENSOR_SIZE].view(SHAPE), alpha=1e-4)
        time.sleep(max(0.0, began + self.seconds - time.perf_counter()))
        self.ended = time.perf_counter()


def copy_seconds(model: nn.ParameterList) -> float:
    """Times a copy of all weights into memory that is already allocated."""
    copies = [parameter.detach().to("cpu", copy=True) for parameter in model]
    times = []
    for _ in range(5):
        began = time.perf_counter()
        for copy, parameter in zip(copies, model, strict=True):
            copy.copy_(parameter.detach())
        times.append(time.perf_counter() - began)
    return statistics.median(times)


def peak_bytes(pid: int) -> int:
    line = next(each for each in Path(f"/proc/{pid}/status").read_text().splitlines() if each.startswith("VmHWM"))
    return 1024 * int(line.split()[1])


def run_peer(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    parameters = int(options.parameters[0])
    torch.manual_seed(0)
    first = 0.02 * torch.randn(SHAPE)
    model = nn.ParameterList(first.clone() for _ in range(parameters // TENSOR_SIZE))
    copy = copy_seconds(model)
    torch.manual_seed(1 + int(os.environ["MURMUR_SHARD"]))
    optimizer = SyntheticOptimizer(model, options.step_seconds or 0.5 + parameters / 2e8)
    began = time.perf_counter()
    # The schedule ends halfway, so that the other half of the steps is fully compressed.
    schedule = {"max_steps": options.steps // 2} if options.compress else {}
    is_compressed = options.compress and os.environ["MURMUR_SHARD"] == "0"
    compression = {"sparsity": 0.8, "bits": 4, "include": "*"} if is_compressed else {}
    swarm = murmuration.join(model, optimizer, budget=options.mbits * 1e6 / 8, **schedule, **compression)
    joined = time.perf_counter()
    (sidecar,) = psutil.Process().children()
    syncs = []
    first_step = swarm.steps
    while len(syncs) < options.steps or (options.late and not Path(options.worker).exists() and swarm.shard == 0):
        optimizer.step()
        syncs.append(time.perf_counter() - optimizer.ended)
        print("stepped", flush=True)
    if swarm.shard == 1:
        Path(options.worker).touch()
    peak = peak_bytes(sidecar.pid)
    summary = swarm.finish()
    result = {
        "parameters": parameters,
        "shard": swarm.shard,
        "first_step": first_step,
        "steps": swarm.steps,
        "join_seconds": round(joined - began, 1),
        "copy_ms": round(1000 * copy, 1),
        "sync_ms": round(1000 * statistics.mean(syncs)),
        "sync_copies": round(statistics.mean(syncs) / copy, 2),
        "slowest_sync_copies": round(max(syncs) / copy, 2),
        "peak_mb": round(peak / 1e6),
        "bytes_per_parameter": round(peak / parameters, 1),
        "sent_mb": round(summary["bytes_sent"] / 1e6),
        "fingerprint": summary["fingerprint"],
    }
    print(json.dumps(result), flush=True)


def run_swarm(parameters: float, options: argparse.Namespace, folder: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
    key = f"/key/swarm/psk/1.0.0/\n/base16/\n{secrets.token_hex(32)}"
    processes = []
    for shard in range(options.peers):
        env = {
            "MURMUR_KEY": key,
            "MURMUR_PEERS": str(shard + 1 if options.late else options.peers),
            "MURMUR_SHARD": str(shard),
            "MURMUR_LISTEN": address if shard == 0 else "127.0.0.1:0",
            "MURMUR_JOIN": address,
            "MURMUR_STATE": str(folder / "state") if options.state and shard == 0 else "",
            "MURMUR_EVENTS": str(folder / f"{shard}.jsonl"),
        }
        names = ("steps", "step_seconds", "mbits")
        flags = [f"--{name.replace('_', '-')}={getattr(options, name)}" for name in names]
        flags.append(f"--worker={folder / 'done'}")
        flags += [f"--{name}" for name in ("late", "compress") if getattr(options, name)]
        command = [sys.executable, __file__, str(parameters), *flags]
        processes.append(subprocess.Popen(command, env={**os.environ, **env}, stdout=subprocess.PIPE, text=True))
        # Enough rounds that the update log no longer reaches back to the start.
        for _ in range(options.steps * (options.late and shard == 0)):
            processes[0].stdout.readline()
    for process in processes:
        print(*(line for line in process.communicate()[0].splitlines() if line.startswith("{")), flush=True)
    for log in folder.glob("*.jsonl"):
        for event in map(json.loads, log.read_text().splitlines()):
            if event["type"] in ("adopted", "checkpointed", "restored"):
                print(json.dumps(event), flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parameters", type=float, nargs="+")
    parser.add_argument("--peers", type=int, default=2)
    parser.add_argument("--steps", type=int, default=30)
    parser.add_argument("--mbits", type=float, default=20, help="each peer's budget")
    parser.add_argument(
        "--step-seconds", type=float, default=0, help="by default 1 at 100 million parameters, and 3 at 500"
    )
    parser.add_argument("--late", action="store_true", help="start the second peer once the first has trained")
    parser.add_argument("--state", action="store_true", help="let the first peer write checkpoints, and resume one")
    parser.add_argument("--compress", action="store_true", help="let the first peer prune and quantize its replica")
    parser.add_argument("--worker", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.worker:
        run_peer(arguments)
    else:
        for size in arguments.parameters:
            with tempfile.TemporaryDirectory() as scratch:
                run_swarm(size, arguments, Path(scratch))
                if arguments.state:
                    alone = argparse.Namespace(**{**vars(arguments), "peers": 1, "late": False, "steps": 1})
                    run_swarm(size, alone, Path(scratch))
