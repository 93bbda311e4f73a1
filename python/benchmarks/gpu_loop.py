"""Measures how much two real peers slow down loops on a simulated GPU.

    murmur exec --peers 2 -- python python/benchmarks/gpu_loop.py 124e6 --step-seconds 0.15 --mbits 100

A step queues its compute, changes an eighth of the tensors, and reads a loss. Each peer times its loop before it joins,
and again once the plan has settled.
"""

import argparse
import contextlib
import itertools
import json
import os
import statistics
import time

import psutil
import simulated_gpu
import torch
from scale import peak_bytes
from torch import nn

import murmuration

SHAPE = (1000, 1000)
# Launching a step's kernels keeps the host busy for this fraction of its time.
LAUNCH_SHARE = 0.25
# The planner allows shorter passes in the first 100 steps.
WARM_UP_STEPS = 110


class Loop(torch.optim.Optimizer):
    """Adds noise to the weights, without gradients or state."""

    def __init__(self, model: nn.ParameterList, seconds: float) -> None:
        super().__init__(model, {})
        self.noise = torch.randn(SHAPE[0] * SHAPE[1] + 1000).to(model[0].device, model[0].dtype)
        self.seconds = seconds
        self.count = itertools.count()

    @torch.no_grad()
    def step(self, closure: None = None) -> None:
        for parameter in self.param_groups[0]["params"][next(self.count) % 8 :: 8]:
            shift = int(torch.randint(1000, ()))
            parameter.add_(self.noise[shift : shift + parameter.numel()].view(SHAPE), alpha=2e-4)

    def run(self, steps: int) -> float:
        """Returns the mean seconds per step."""
        began = time.perf_counter()
        for _ in range(steps):
            torch.sim.compute(self.seconds, self.noise.device)
            time.sleep(self.seconds * LAUNCH_SHARE)
            self.step()
            self.noise[0].item()
        return (time.perf_counter() - began) / steps


def copy_rate() -> float:
    """Returns the float32 values per second of a plain copy in host memory."""
    source, into = torch.ones(2**25), torch.ones(2**25)
    times = []
    for _ in range(5):
        began = time.perf_counter()
        into.copy_(source)
        times.append(time.perf_counter() - began)
    return len(source) / statistics.median(times)


@contextlib.contextmanager
def recorded_requests(sidecar_class: type) -> list[dict]:
    """Yields a list that collects the requests to the sidecar."""
    requests, send = [], sidecar_class.send

    def record(self: object, op: str, **fields: object) -> None:
        requests.append({"op": op, **fields})
        send(self, op, **fields)

    sidecar_class.send = record
    yield requests
    sidecar_class.send = send


def cpu_times(process: psutil.Process) -> tuple[float, float]:
    """Returns the CPU seconds of a process, and those of its main thread."""
    first = next(each for each in process.threads() if each.id == process.pid)
    return sum(process.cpu_times()[:2]), first.user_time + first.system_time


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    simulated_gpu.install(not options.no_streams).speeds = None if options.uncharged else simulated_gpu.Speeds()
    copies_per_second = copy_rate()
    torch.manual_seed(0)
    first = (0.02 * torch.randn(SHAPE)).to(getattr(torch, options.dtype))
    model = nn.ParameterList(first.to("sim") for _ in range(int(options.parameters / first.numel())))
    loop = Loop(model, options.step_seconds)
    loop.run(2)
    alone = loop.run(16)
    torch.manual_seed(1 + int(os.environ["MURMUR_SHARD"]))
    swarm = murmuration.join(model, loop, budget=options.mbits * 1e6 / 8)
    (process,) = psutil.Process().children()
    loop.run(WARM_UP_STEPS)
    with recorded_requests(type(swarm._syncs.peer.sidecar)) as requests:
        before = cpu_times(process)
        in_swarm = loop.run(options.steps)
        cpu_seconds, main_seconds = (now - then for now, then in zip(cpu_times(process), before))
    streamed = sum(each["count"] for each in requests if each["op"] in ("exchange", "upload"))
    result = {
        "slowdown": in_swarm / alone - 1,
        "measured_blocked": 1 - alone / in_swarm,
        "logged_blocked": sum(each.get("blockedMs", 0) for each in requests) / 1000 / options.steps / in_swarm,
        "pass_steps": options.steps * options.parameters / streamed,
        "syncs_per_step": sum(each["op"] in ("exchange", "sync") for each in requests) / options.steps,
        "per_cpu_second": streamed / cpu_seconds,
        "main_thread_share": main_seconds / cpu_seconds,
        "of_copy": streamed / cpu_seconds / copies_per_second,
        "bytes_per_parameter": peak_bytes(process.pid) / options.parameters,
    }
    # The other peer may still be measuring.
    loop.run(options.steps // 8)
    began = time.perf_counter()
    swarm.finish()
    print(json.dumps({**result, "finish_seconds": time.perf_counter() - began}), flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parameters", type=float)
    parser.add_argument("--step-seconds", type=float, required=True)
    parser.add_argument("--mbits", type=float, required=True, help="each peer's budget")
    parser.add_argument("--dtype", choices=["float32", "bfloat16"], default="float32")
    parser.add_argument("--uncharged", action="store_true", help="let the device's work take as long as it does here")
    parser.add_argument("--no-streams", action="store_true", help="take away the device's side streams")
    parser.add_argument("--steps", type=int, default=80)
    main(parser.parse_args())
