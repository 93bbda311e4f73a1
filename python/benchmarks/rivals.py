"""One of the processes that train a small ResNet on CIFAR-10 with DDP, PowerSGD, hivemind or Murmuration.

Usage: python rivals.py JOB RANK

test/benchmarks/rival-run.ts writes the JSON file JOB, starts the processes, reads their JSON lines and kills them. Only
`connect` depends on the system. Rank 0 keeps copies of its model in memory and evaluates them after training, so that
evaluation takes no time from any system.
"""

import json
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
import torch.nn.functional as F
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer

PORT = 4001
LEARNING_RATE = 0.1
WARMUP_STEPS = 20
SNAPSHOT_EVERY = 10
TEST_SAMPLES = 2000
# A DDP bucket size in megabytes that is larger than the model.
ONE_BUCKET = 1024

Job = dict[str, Any]


class System(NamedTuple):
    forward: Callable[[Tensor], Tensor]
    step: Callable[[], object]


class Snapshot(NamedTuple):
    at_ms: float
    state: dict[str, Tensor]


def conv_bn(inputs: int, outputs: int, size: int, stride: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, size, stride, size // 2, bias=False), nn.BatchNorm2d(outputs))


class BasicBlock(nn.Module):
    def __init__(self, inputs: int, outputs: int, stride: int) -> None:
        super().__init__()
        self.body = nn.Sequential(conv_bn(inputs, outputs, 3, stride), nn.ReLU(), conv_bn(outputs, outputs, 3, 1))
        self.shortcut = nn.Identity() if stride == 1 else conv_bn(inputs, outputs, 1, stride)

    def forward(self, x: Tensor) -> Tensor:
        return F.relu(self.body(x) + self.shortcut(x))


def resnet() -> nn.Module:
    """A ResNet-8 of twice the usual width. Its stem downsamples by 4, as for ImageNet, to keep steps cheap on a CPU."""
    stem = [conv_bn(3, 32, 3, 2), nn.ReLU(), nn.MaxPool2d(2)]
    stages = [BasicBlock(32, 32, 1), BasicBlock(32, 64, 2), BasicBlock(64, 128, 2)]
    return nn.Sequential(*stem, *stages, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(128, 10))


def read_records(folder: str, pattern: str) -> Tensor:
    """Reads CIFAR-10's binary batches. Each row is a label followed by an image."""
    files = sorted(Path(folder).glob(pattern))
    if not files:
        raise FileNotFoundError(f"{folder} has no file {pattern}")
    contents = [torch.from_file(str(file), size=file.stat().st_size, dtype=torch.uint8) for file in files]
    return torch.cat(contents).view(-1, 1 + 3 * 32 * 32)


def decode(records: Tensor) -> tuple[Tensor, Tensor]:
    return (records[:, 1:].reshape(-1, 3, 32, 32).float() - 120) / 64, records[:, 0].long()


def batches_of(job: Job, rank: int, count: int) -> Tensor:
    """Returns the sample indices of each step. As with `DistributedSampler`, the ranks split each shuffled epoch."""
    shape = (job["steps"], len(job["addresses"]), job["batch"])
    total = torch.Size(shape).numel()
    generator = torch.Generator().manual_seed(job["seed"])
    epochs = [torch.randperm(count, generator=generator) for _ in range(0, total, count)]
    return torch.cat(epochs)[:total].view(shape)[:, rank]


def connect_ddp(job: Job, rank: int, model: nn.Module) -> nn.Module:
    addresses, settings = job["addresses"], job["settings"]
    dist.init_process_group("gloo", f"tcp://{addresses[0]}:{PORT}", world_size=len(addresses), rank=rank)
    is_low_rank = job["system"] == "powersgd"
    # With several buckets, their PowerSGD all-reduces interleave and gloo mismatches them.
    ddp = DistributedDataParallel(model, broadcast_buffers=False, bucket_cap_mb=ONE_BUCKET if is_low_rank else None)
    if is_low_rank:
        # Error feedback and warm start are on by default, and allow no earlier start.
        state = powerSGD_hook.PowerSGDState(None, matrix_approximation_rank=settings["rank"], start_powerSGD_iter=2)
        ddp.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
    elif settings["compression"] == "float16":
        ddp.register_comm_hook(None, default_hooks.fp16_compress_hook)
    return ddp


def connect_hivemind(job: Job, rank: int, optimizer: Optimizer) -> Optimizer:
    """Takes local steps and averages the weights in the background, with the timeouts of hivemind's quickstart."""
    # hivemind 1.1 decorates two helpers with `torch.jit.script`, which recent versions of PyTorch have removed.
    if not hasattr(torch.jit, "script"):
        torch.jit.script = lambda function: function
    import hivemind
    from hivemind.compression import Float16Compression, Uniform8BitQuantization

    settings = job["settings"]
    listen = [f"/ip4/{job['addresses'][rank]}/tcp/{PORT}"]
    if rank == 0:
        dht = hivemind.DHT(host_maddrs=listen, start=True)
        publish(job, "dht", [str(address) for address in dht.get_visible_maddrs()])
    else:
        dht = hivemind.DHT(host_maddrs=listen, initial_peers=wait_for(job, "dht"), start=True)
    compression = {"float16": Float16Compression, "8-bit": Uniform8BitQuantization}
    return hivemind.Optimizer(
        dht=dht,
        run_id="rivals",
        optimizer=optimizer,
        batch_size_per_step=job["batch"],
        target_batch_size=settings["target batch"],
        use_local_updates=True,
        delay_state_averaging=True,
        state_averaging_compression=compression[settings["compression"]](),
        matchmaking_time=3.0,
        averaging_timeout=10.0,
        averager_opts={"target_group_size": len(job["addresses"])},
    )


def connect_murmuration(job: Job, rank: int, model: nn.Module, optimizer: Optimizer) -> None:
    import murmuration

    addresses = [f"{address}:{PORT}" for address in job["addresses"]]
    others = addresses[:1] if rank > 0 else []
    murmuration.join(model, optimizer, peers=len(addresses), shard=rank, listen=addresses[rank], join=others)


def connect(job: Job, rank: int, model: nn.Module, optimizer: Optimizer) -> System:
    if job["system"] == "hivemind":
        return System(model, connect_hivemind(job, rank, optimizer).step)
    if job["system"] == "murmuration":
        connect_murmuration(job, rank, model, optimizer)
        return System(model, optimizer.step)
    return System(connect_ddp(job, rank, model), optimizer.step)


def publish(job: Job, name: str, value: object) -> None:
    """Passes a value to the other processes through a file, which costs no traffic."""
    partial = Path(job["scratch"], f"{name}.part")
    partial.write_text(json.dumps(value))
    partial.rename(partial.with_suffix(".json"))


def wait_for(job: Job, name: str) -> Any:
    file = Path(job["scratch"], f"{name}.json")
    while not file.exists():
        time.sleep(0.01)
    return json.loads(file.read_text())


def report(kind: str, **fields: object) -> None:
    print(json.dumps({"type": kind, "atMs": 1000 * time.time(), **fields}), flush=True)


def train(job: Job, rank: int, model: nn.Module, optimizer: Optimizer, system: System) -> list[Snapshot]:
    """Trains until the last step or the time limit, and returns the snapshots of rank 0."""
    records = read_records(job["data"], "data_batch_*.bin")
    batches = batches_of(job, rank, len(records))
    publish(job, f"ready-{rank}", True)
    for other in range(len(job["addresses"])):
        wait_for(job, f"ready-{other}")

    report("begun", parameters=sum(parameter.numel() for parameter in model.parameters()))
    deadline = time.monotonic() + job["seconds"]
    snapshots = []
    for step, batch in enumerate(batches, 1):
        for group in optimizer.param_groups:
            group["lr"] = LEARNING_RATE * min(step / WARMUP_STEPS, 1 - (step - 1) / len(batches))
        images, labels = decode(records[batch])
        model.zero_grad()
        F.cross_entropy(system.forward(images), labels).backward()
        system.step()
        report("step")
        is_last = step == len(batches) or time.monotonic() >= deadline
        if rank == 0 and (is_last or step % SNAPSHOT_EVERY == 0):
            state = {name: tensor.clone() for name, tensor in model.state_dict().items()}
            snapshots.append(Snapshot(1000 * time.time(), state))
        if is_last:
            break
    return snapshots


@torch.no_grad()
def evaluate(job: Job, snapshots: list[Snapshot]) -> None:
    """Reports the accuracy of each snapshot up to the first that reaches the target, and of the last one."""
    images, labels = decode(read_records(job["data"], "test_batch.bin")[:TEST_SAMPLES])
    # Use a new model, because a system may still write to the trained one.
    model = resnet().eval().to(memory_format=torch.channels_last)
    is_reached = False
    for snapshot in snapshots:
        if is_reached and snapshot is not snapshots[-1]:
            continue
        model.load_state_dict(snapshot.state)
        predictions = torch.cat([model(part).argmax(1) for part in images.split(250)])
        accuracy = (predictions == labels).sum().item() / len(labels)
        report("score", atMs=snapshot.at_ms, accuracy=accuracy)
        is_reached = accuracy >= job["target"]


def main(job: Job, rank: int) -> None:
    torch.manual_seed(job["seed"])
    model = resnet()
    optimizer = torch.optim.SGD(model.parameters(), lr=LEARNING_RATE, momentum=0.9, weight_decay=5e-4)
    system = connect(job, rank, model, optimizer)
    snapshots = train(job, rank, model, optimizer, system)
    if rank == 0:
        evaluate(job, snapshots)
        report("done")
    # Stay connected, because slower processes may still need this one.
    sys.stdin.read()


if __name__ == "__main__":
    main(json.loads(Path(sys.argv[1]).read_text()), int(sys.argv[2]))
