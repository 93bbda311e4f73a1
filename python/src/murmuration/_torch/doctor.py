"""`murmur doctor --device`: trains two peers on a device, and prints each finding as a line of JSON."""

import concurrent.futures
import ctypes
import json
import logging
import multiprocessing
import os
import platform
import secrets
import socket
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch import Tensor, nn

from .device import CPU
from .group import Group
from .join import join
from .model import tensors_of
from .swarm import Swarm
from .tracked_model import TrackedModel
from .weights import TorchWeights

STEP_SECONDS = 0.1
STEPS, WARM_UP_STEPS, STEPS_ALONE = 80, 20, 20
# A faulty device never reaches the target, so the extra training stops after at most about 40 seconds.
MAX_EXTRA_STEPS, STEPS_PER_CHECK = 400, 20
LEARNING_RATE = 0.2
# The error that may remain, as a fraction of the way to the target.
TOLERANCE = 0.1
# Only a hang lasts this long without a step. On a busy machine, all steps together may take longer.
STALL_SECONDS = 180
REPORT = "please report this output as a bug, and do not train on this device"

# The steps of both peers, and whether each has reached the target. Their processes replace these with shared values.
_steps = ctypes.c_long()
_has_arrived = [ctypes.c_bool(), ctypes.c_bool()]


class Model(nn.Module):
    """Is large enough to be streamed, and has two precisions and two memory formats."""

    SHAPES = ((2500, 2500), (512, 512, 3, 3), (512, 512))

    def __init__(self, device: str) -> None:
        super().__init__()
        generator = torch.Generator().manual_seed(0)
        matrix, filters, half = (0.02 * torch.randn(shape, generator=generator) for shape in self.SHAPES)
        self.matrix = nn.Parameter(matrix.to(device))
        self.filters = nn.Parameter(filters.contiguous(memory_format=torch.channels_last).to(device))
        self.half_matrix = nn.Parameter(half.to(device, torch.float16))

    def on_host(self) -> Tensor:
        return torch.cat([each.data.to(CPU).float().reshape(-1) for each in tensors_of(self)])


class Workload:
    """Moves this peer's rows of each tensor toward zero, and keeps the device as busy as a real step would."""

    def __init__(self, model: Model, shard: int) -> None:
        self.optimizer = torch.optim.SGD(model.parameters(), lr=LEARNING_RATE)
        self._model, self._shard = model, shard
        self._load = torch.ones(512, 512).to(model.matrix.device)
        self._products = 1
        for each in model.parameters():
            each.grad = torch.zeros_like(each)
        while self._seconds_of_load() < STEP_SECONDS / 2:
            self._products *= 2
            # Few large kernels keep a GPU's queue ahead of the host.
            if self._products == 64 and len(self._load) < 4096:
                self._load, self._products = self._load.repeat(2, 2), 8

    def run(self, steps: int) -> float:
        """Returns the seconds per step."""
        began = time.perf_counter()
        for _ in range(steps):
            loss = self._launch_load()
            for each in self._model.parameters():
                assert each.grad is not None
                each.grad[self._shard :: 16].copy_(each.data[self._shard :: 16])
            self.optimizer.step()
            loss.item()
            _steps.value += 1
        return (time.perf_counter() - began) / steps

    def _launch_load(self) -> Tensor:
        for _ in range(self._products):
            product = self._load @ self._load
        return product[0, 0]

    def _seconds_of_load(self) -> float:
        # The first kernel of a size may have to be compiled.
        (self._load @ self._load)[0, 0].item()
        began = time.perf_counter()
        self._launch_load().item()
        return time.perf_counter() - began


def copies_are_exact(device: str) -> bool:
    """Sends a partition to the host, and a correction and sparse entries back. Compares with the CPU's result."""

    def round_trip(model: Model) -> list[Tensor]:
        weights = TorchWeights(TrackedModel(model, [], has_buffers=False), Group(), [], str)
        tensors, stage = tensors_of(model), weights.stages[0]
        weights.start([each.name for each in tensors])
        size = sum(each.size for each in tensors)
        partition, count = {"low": size // 2, "high": size - 1000}, size - 1000 - size // 2
        stage.reserve(count, 1000 * len(tensors))
        for each in tensors:
            each.data.mul_(2)
        weights.snapshot(0, partition)
        stage.wait()
        # The sidecar would widen the 16-bit weights. Their next values are zeros, like those of the others.
        for low, high, _ in stage.half_runs():
            stage.dense.host[low:high] = stage.halves.host.view(model.half_matrix.dtype)[low:high]
        snapshot = stage.dense.host[:count].clone()
        stage.halves.host.zero_()
        stage.dense.host.neg_()
        stage.indices.host.copy_(torch.arange(0, 257_000, 257, device="cpu").repeat(len(tensors)))
        stage.values.host.fill_(0.25)
        weights.apply(0, {"partition": partition, "pieces": [(index, 1000) for index in range(len(tensors))]})
        return [snapshot, model.on_host()]

    return all(map(torch.equal, round_trip(Model(device)), round_trip(Model("cpu"))))


def run_peer(device: str, shard: int, port: int) -> dict[str, Any]:
    torch.set_num_threads(1)
    logging.getLogger("murmuration").setLevel(logging.ERROR)
    is_exact = shard > 0 or copies_are_exact(device)
    model = Model(device)
    workload = Workload(model, shard)
    address = f"127.0.0.1:{port}"
    listen = address if shard == 0 else "127.0.0.1:0"
    with join(model, workload.optimizer, peers=2, shard=shard, listen=listen, join=address) as swarm:
        workload.run(WARM_UP_STEPS)
        in_swarm = workload.run(STEPS)
        train_to_target(swarm, model, workload.run)
        # This peer's rows may not have reached the other yet, and on a busy machine the closing passes leave some out.
        _has_arrived[shard].value = True
        while not _has_arrived[1 - shard].value:
            workload.run(1)
    summary = swarm.finish()
    errors = _errors_of(model)
    # Both peers share the device now too.
    alone = workload.run(STEPS_ALONE)
    return {"is_exact": is_exact, "in_swarm": in_swarm, "alone": alone, **errors, **summary}


def train_to_target(swarm: Swarm, model: Model, train: Callable[[int], object]) -> None:
    """Takes more steps until this peer has synced the model twice, and its replica holds the rows of both peers.

    The first sync of a partition may average its change, so the loop has to learn half of it again. On a busy
    machine, the first pass may take most of a fixed number of steps.
    """
    size = sum(each.numel() for each in model.parameters())
    for _ in range(MAX_EXTRA_STEPS // STEPS_PER_CHECK):
        if swarm._syncs.streamed_entries >= 2 * size and _errors_of(model)["error"] < TOLERANCE / 2:
            return
        train(STEPS_PER_CHECK)


def _errors_of(model: Model) -> dict[str, float]:
    """Compares with the expected weights: zeros in the rows of both peers, and the initial values elsewhere."""
    start, expected = Model("cpu"), Model("cpu")
    for each in expected.parameters():
        each.data[0::16] = each.data[1::16] = 0
    actual, initial, is_trained = model.on_host(), start.on_host(), expected.on_host() != start.on_host()
    error = actual[is_trained].norm() / initial[is_trained].norm()
    return {"error": float(error), "changed": int((actual != initial)[~is_trained].sum())}


def findings(device: str) -> Iterator[dict[str, Any]]:
    versions = f"PyTorch {torch.__version__}, Python {platform.python_version()}, {platform.platform()}"
    yield _finding("software", True, f"{versions}, {os.cpu_count()} cores")
    try:
        torch.ones(1).to(device).item()
    except (RuntimeError, AssertionError) as error:
        hint = "install this device's driver, and a build of PyTorch for it"
        yield _finding("device", False, str(error).partition("\n")[0], hint)
        return
    yield _finding("device", True, torch.cuda.get_device_name(device) if device.startswith("cuda") else device)
    try:
        peers = _run_peers(device)
    except Exception as error:
        yield _finding("training", False, f"{type(error).__name__}: {error}", REPORT)
        return
    is_exact = all(each["is_exact"] for each in peers)
    yield _finding("copies", is_exact, "equal those on the CPU" if is_exact else "differ from those on the CPU", REPORT)
    distance, changed = max(each["error"] for each in peers), max(each["changed"] for each in peers)
    is_complete = all(each["complete"] for each in peers)
    found = f"trained weights end within {distance:.1%} of their target, and {changed} others have changed"
    is_right = is_complete and distance < TOLERANCE and changed == 0
    yield _finding("training", is_right, found + ("" if is_complete else "; the peers' models differ"), REPORT)
    alone, in_swarm = (sum(each[key] for each in peers) / len(peers) for key in ("alone", "in_swarm"))
    times = f"{1000 * alone:.0f} ms per step alone, {1000 * in_swarm:.0f} ms in the swarm"
    yield _finding("slowdown", True, f"{in_swarm / alone - 1:.1%}: {times}, {peers[0]['syncs']} syncs")


def _run_peers(device: str) -> list[dict[str, Any]]:
    # The peers must not join the run that this shell is set up for.
    for name in [name for name in os.environ if name.startswith("MURMUR_") and name != "MURMUR_NODE"]:
        del os.environ[name]
    os.environ["MURMUR_KEY"] = secrets.token_hex(32)
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    context = multiprocessing.get_context("spawn")
    steps = context.RawValue(ctypes.c_long)
    has_arrived = [context.RawValue(ctypes.c_bool) for _ in range(2)]
    pool = concurrent.futures.ProcessPoolExecutor(2, context, _share, (steps, has_arrived))
    peers = [pool.submit(run_peer, device, shard, port) for shard in range(2)]
    try:
        return _results_of(peers, steps)
    finally:
        # A peer whose partner has failed would wait for it.
        for process in multiprocessing.active_children():
            process.kill()


def _share(steps: ctypes.c_long, has_arrived: list[ctypes.c_bool]) -> None:
    global _steps, _has_arrived
    _steps, _has_arrived = steps, has_arrived


def _results_of[T](peers: list[concurrent.futures.Future[T]], steps: ctypes.c_long) -> list[T]:
    """Waits for as long as the peers take steps. Raises the error of the first that fails, or `TimeoutError`."""
    while True:
        before = steps.value
        done, pending = concurrent.futures.wait(peers, STALL_SECONDS, concurrent.futures.FIRST_EXCEPTION)
        results = [each.result() for each in done]
        if not pending:
            return results
        if steps.value == before:
            raise TimeoutError(f"neither peer has taken a step for {STALL_SECONDS} seconds")


def _finding(check: str, is_good: bool, found: str, hint: str | None = None) -> dict[str, Any]:
    return {"check": check, "state": "good" if is_good else "bad", "found": found, "hint": None if is_good else hint}


if __name__ == "__main__":
    for finding in findings(sys.argv[1]):
        print(json.dumps(finding), flush=True)
