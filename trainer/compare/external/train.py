"""One process of a PyTorch or hivemind baseline for `murmur compare --external`.

Usage: python train.py FOLDER RANK

FOLDER holds `job.json`, the initial weights, the data and the sample order, all identical to what the peers use.
Progress is printed as JSON lines.
"""

import json
import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
import torch.nn.functional as F
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.nn.parallel import DistributedDataParallel
from torch.optim.lr_scheduler import LambdaLR

# Within this distance of the target, the accuracy is confirmed on the whole test set.
NEAR = 0.01
# Samples of all peers between two hivemind averaging rounds. Matchmaking for each round takes several seconds.
SAMPLES_PER_AVERAGE = 25_600
# PyTorch's documentation suggests ranks 1 to 4. A lower rank sends less, but can cost accuracy.
POWERSGD_RANK = 2
# A DDP bucket size in megabytes that is larger than any supported model.
ONE_BUCKET = 1024
ACTIVATIONS: dict[str, Callable[[Tensor], Tensor]] = {
    "linear": lambda x: x,
    "relu": F.relu,
    "tanh": torch.tanh,
    "sigmoid": torch.sigmoid,
    "gelu": F.gelu,
    "silu": F.silu,
}


def report(kind: str, **fields: Any) -> None:
    print(json.dumps({"type": kind, "atMs": 1000 * time.time(), **fields}), flush=True)


class Chain(nn.Module):
    """The run's sequential model. Images pass between layers as [height, width, channels], as in Keras."""

    def __init__(self, folder: Path, job: dict[str, Any]):
        super().__init__()
        self.layers = [(layer["class_name"], layer["config"]) for layer in job["layers"]]
        start = floats(folder / "start.f32", job["parameters"])
        for name, shape, offset in job["tensors"]:
            size = torch.Size(shape).numel()
            values = start[offset : offset + size].view(shape).clone()
            self.register_parameter(name, nn.Parameter(values))

    def forward(self, x: Tensor) -> Tensor:
        for kind, config in self.layers:
            named = {name: getattr(self, f"{config['name']}/{name}", None) for name in ("kernel", "bias")}
            x = ACTIVATIONS[config.get("activation", "linear")](self.layer(kind, config, x, **named))
        return x

    def layer(self, kind: str, config: dict[str, Any], x: Tensor, kernel: Tensor | None, bias: Tensor | None) -> Tensor:
        if kind == "InputLayer":
            return x.view(len(x), *config["batch_input_shape"][1:])
        if kind == "Flatten":
            return x.flatten(1)
        if kind == "Dense":
            return F.linear(x, kernel.T, bias)
        if kind == "Activation":
            return x
        x = x.permute(0, 3, 1, 2)
        if kind == "Conv2D":
            x = F.conv2d(x, kernel.permute(3, 2, 0, 1), bias, config["strides"])
        elif kind == "MaxPooling2D":
            x = F.max_pool2d(x, config["pool_size"], config["strides"])
        else:
            x = F.avg_pool2d(x, config["pool_size"], config["strides"])
        return x.permute(0, 2, 3, 1)


@torch.no_grad()
def accuracy(model: nn.Module, inputs: Tensor, labels: Tensor) -> float:
    parts = zip(inputs.split(1000), labels.split(1000))
    return sum((model(part).argmax(1) == right).sum().item() for part, right in parts) / len(labels)


def floats(path: Path, size: int) -> Tensor:
    return torch.from_file(str(path), size=size, dtype=torch.float32)


def integers(path: Path, size: int) -> Tensor:
    return torch.from_file(str(path), size=size, dtype=torch.int32)


def split(folder: Path, name: str, count: int, shape: list[int]) -> tuple[Tensor, Tensor]:
    inputs = floats(folder / f"{name}-inputs.f32", count * torch.Size(shape).numel()).view(count, *shape)
    return inputs, integers(folder / f"{name}-labels.i32", count).long()


def distributed(model: nn.Module, system: str) -> nn.Module:
    """Wraps the model in DDP, which all-reduces gradients after every step: in float32, float16 or with PowerSGD."""
    if system != "powersgd":
        shared = DistributedDataParallel(model)
        if system == "ddp-fp16":
            shared.register_comm_hook(None, default_hooks.fp16_compress_hook)
    else:
        # With several buckets, their PowerSGD all-reduces interleave and gloo mismatches them.
        shared = DistributedDataParallel(model, bucket_cap_mb=ONE_BUCKET)
        # Error feedback and warm start are on by default, and allow no earlier start.
        state = powerSGD_hook.PowerSGDState(None, matrix_approximation_rank=POWERSGD_RANK, start_powerSGD_iter=2)
        shared.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
    return shared


def hivemind_optimizer(
    folder: Path, job: dict[str, Any], rank: int, optimizer: torch.optim.Optimizer, rates: list[float]
) -> Any:
    """Trains locally and periodically averages the weights, as in hivemind's quickstart."""
    # hivemind 1.1 decorates two helpers with `torch.jit.script`, which recent versions of PyTorch have removed.
    if not hasattr(torch.jit, "script"):
        torch.jit.script = lambda function: function
    import hivemind

    place, others = folder / "first-peer.json", []
    while rank > 0 and not place.exists():
        time.sleep(0.05)
    if rank > 0:
        others = json.loads(place.read_text())
    listen = [f"/ip4/{job['addresses'][rank]}/tcp/0"]
    table = hivemind.DHT(host_maddrs=listen, initial_peers=others, start=True)
    if rank == 0:
        written = folder / "first-peer.part"
        written.write_text(json.dumps([str(address) for address in table.get_visible_maddrs()]))
        written.rename(place)
    per_step = job["batch"] * len(job["addresses"])
    return hivemind.Optimizer(
        dht=table,
        run_id="murmuration",
        batch_size_per_step=job["batch"],
        target_batch_size=SAMPLES_PER_AVERAGE,
        optimizer=optimizer,
        scheduler=lambda own: LambdaLR(
            own, lambda turn: rates[min(turn * SAMPLES_PER_AVERAGE // per_step, len(rates) - 1)]
        ),
        use_local_updates=True,
        matchmaking_time=3.0,
        averaging_timeout=10.0,
        averager_opts={"target_group_size": len(job["addresses"])},
    )


def barrier(folder: Path, rank: int, peers: int) -> None:
    """A file-based barrier: waits until all processes have started."""
    (folder / f"here-{rank}").touch()
    while not all((folder / f"here-{other}").exists() for other in range(peers)):
        time.sleep(0.01)


def end_with_parent() -> None:
    """Kills this process group, including hivemind's subprocesses, when the parent closes standard input."""
    # Avoid `sys.stdin`: a process forked during the read would deadlock on its lock.
    while os.read(0, 1024):
        pass
    os.killpg(0, signal.SIGKILL)


def main(folder: Path, rank: int) -> None:
    job = json.loads((folder / "job.json").read_text())
    torch.set_num_threads(1)
    peers, system = len(job["addresses"]), job["system"]
    if system != "hivemind":
        # A TCP store would listen on all interfaces.
        store = dist.FileStore(str(folder / "store"), peers)
        dist.init_process_group("gloo", timeout=timedelta(minutes=30), world_size=peers, rank=rank, store=store)
    model: nn.Module = Chain(folder, job)
    rates = floats(folder / "rates.f32", job["steps"]).tolist()
    optimizer = torch.optim.SGD(model.parameters(), lr=1.0, momentum=job["momentum"])
    if system == "hivemind":
        trained, stepper = model, hivemind_optimizer(folder, job, rank, optimizer, rates)
    else:
        trained, stepper = distributed(model, system), optimizer
    inputs, labels = split(folder, "train", job["train"], job["sampleShape"])
    test_inputs, test_labels = split(folder, "test", job["test"], job["sampleShape"])
    order = integers(folder / f"order-{rank}.i32", job["steps"] * job["batch"]).long().view(-1, job["batch"])
    barrier(folder, rank, peers)
    if rank == 0:
        report("begun")
    for step, (batch, rate) in enumerate(zip(order, rates), 1):
        for group in optimizer.param_groups if system != "hivemind" else ():
            group["lr"] = rate
        stepper.zero_grad()
        F.cross_entropy(trained(inputs[batch]), labels[batch]).backward()
        if job["clipNorm"] is not None:
            nn.utils.clip_grad_norm_(model.parameters(), job["clipNorm"])
        stepper.step()
        if rank == 0 and (step % job["every"] == 0 or step == job["steps"]):
            # Like the peers, evaluate on a subset first and on the whole test set only near the target.
            score = accuracy(model, test_inputs[: job["samples"]], test_labels[: job["samples"]])
            if score >= job["target"] - NEAR:
                score = accuracy(model, test_inputs, test_labels)
            report("score", samples=step * job["batch"] * peers, score=score)
    if system != "hivemind":
        # Skip cleanup, which can crash while PyTorch's threads still run. hivemind needs it for its subprocesses.
        os._exit(0)


if __name__ == "__main__":
    threading.Thread(target=end_with_parent, daemon=True).start()
    main(Path(sys.argv[1]), int(sys.argv[2]))
