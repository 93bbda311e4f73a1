"""One of the processes that fine-tune a language model with the `Trainer`, alone or under one of four systems.

Usage: python rivals.py JOB RANK

benchmarks/rival-run.ts writes the JSON file JOB, starts the processes, reads the JSON line of rank 0 and kills
them. Rank 0 keeps copies of its model in memory and evaluates them after training, so that evaluation takes no time.
"""

import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer
from transformers import AutoModelForCausalLM, AutoTokenizer, Trainer, TrainerCallback, TrainingArguments

PORT = 4001
CONTEXT = 64
VALIDATION_SEQUENCES = 64
# For one machine's longer run, it beats both half and twice this rate.
LEARNING_RATE = 5e-5
WARMUP = 0.05
SNAPSHOTS = 4
# A DDP bucket size in megabytes that is larger than the model.
ONE_BUCKET = 1024

Job = dict[str, Any]


class Schedule(TrainerCallback):
    """Decays the learning rate over the job's steps, or over its seconds if it has those, and copies the model."""

    def __init__(self, job: Job, rank: int, model: nn.Module) -> None:
        self.began = self.progress = 0.0
        self.snapshots: list[tuple[float, int, Tensor]] = []
        self._job, self._rank, self._model = job, rank, model
        self._copies = [nn.utils.parameters_to_vector(model.parameters()).detach() for _ in range(1 + SNAPSHOTS)]

    def factor(self, step: int) -> float:
        warmup = max((step + 1) / self._job["steps"], self.progress) / WARMUP
        return min(warmup, 1 - self.progress)

    def on_train_begin(self, args: Any, state: Any, control: Any, **kwargs: Any) -> None:
        self.snapshots.append((0, 0, self._copies.pop()))
        publish(self._job, f"ready-{self._rank}", True)
        for other in range(len(self._job["addresses"])):
            wait_for(self._job, f"ready-{other}")
        self.began = time.monotonic()

    def on_optimizer_step(self, args: Any, state: Any, control: Any, **kwargs: Any) -> None:
        seconds, elapsed = self._job["seconds"], time.monotonic() - self.began
        progress = torch.tensor(elapsed / seconds if seconds else (state.global_step + 1) / state.max_steps)
        if dist.is_initialized():
            dist.broadcast(progress, 0)
        self.progress = progress.item()

    def on_step_end(self, args: Any, state: Any, control: Any, **kwargs: Any) -> None:
        control.should_training_stop = self.progress >= 1
        if len(self.snapshots) / SNAPSHOTS <= self.progress < 1:
            self.snapshot(state.global_step)

    @torch.no_grad()
    def snapshot(self, step: int) -> None:
        seconds, parts = time.monotonic() - self.began, [each.view(-1) for each in self._model.parameters()]
        self.snapshots.append((seconds, step, torch.cat(parts, out=self._copies.pop())))


class HivemindStep(TrainerCallback):
    """Lets hivemind take the optimizer's step, and average the weights in the background."""

    def __init__(self, job: Job, rank: int, optimizer: Optimizer) -> None:
        # hivemind 1.1 decorates two helpers with `torch.jit.script`, which recent versions of PyTorch have removed.
        if not hasattr(torch.jit, "script"):
            torch.jit.script = lambda function: function
        import hivemind
        from hivemind.compression import Float16Compression, Uniform8BitQuantization

        settings = job["settings"]
        others = wait_for(job, "dht") if rank > 0 else None
        dht = hivemind.DHT(host_maddrs=[f"/ip4/{job['addresses'][rank]}/tcp/{PORT}"], initial_peers=others, start=True)
        if rank == 0:
            publish(job, "dht", [str(address) for address in dht.get_visible_maddrs()])
        compression = {"float16": Float16Compression, "8-bit": Uniform8BitQuantization}
        self._optimizer = hivemind.Optimizer(
            dht=dht,
            run_id="rivals",
            optimizer=optimizer,
            batch_size_per_step=job["batch"],
            target_batch_size=settings["target batch"],
            use_local_updates=True,
            delay_state_averaging=True,
            state_averaging_compression=compression[settings["compression"]](),
            matchmaking_time=3.0,
            averager_opts={"target_group_size": len(job["addresses"])},
        )

    def on_pre_optimizer_step(self, args: Any, state: Any, control: Any, **kwargs: Any) -> None:
        self._optimizer.step()
        # Without gradients, the Trainer's own step does nothing.
        kwargs["model"].zero_grad()


def with_ddp(job: Job, rank: int, model: nn.Module) -> nn.Module:
    addresses = job["addresses"]
    dist.init_process_group("gloo", f"tcp://{addresses[0]}:{PORT}", world_size=len(addresses), rank=rank)
    if job["system"] == "ddp":
        ddp = DistributedDataParallel(model, init_sync=False, broadcast_buffers=False)
        ddp.register_comm_hook(None, default_hooks.fp16_compress_hook)
        return ddp
    # With several buckets, their all-reduces interleave and gloo mismatches them. The search for unused parameters
    # keeps DDP from rebuilding the bucket, so PowerSGD needs no uncompressed steps, which would take most of the run.
    options = {"bucket_cap_mb": ONE_BUCKET, "find_unused_parameters": True, "gradient_as_bucket_view": True}
    ddp = DistributedDataParallel(model, init_sync=False, broadcast_buffers=False, **options)
    state = powerSGD_hook.PowerSGDState(None, matrix_approximation_rank=job["settings"]["rank"])
    state.start_powerSGD_iter = 0
    ddp.register_comm_hook(state, powerSGD_hook.powerSGD_hook)
    return ddp


def callbacks_of(job: Job, rank: int, optimizer: Optimizer) -> list[TrainerCallback]:
    if job["system"] == "hivemind":
        return [HivemindStep(job, rank, optimizer)]
    if job["system"] != "murmuration":
        return []
    from murmuration.transformers import SwarmCallback

    addresses = [f"{address}:{PORT}" for address in job["addresses"]]
    return [SwarmCallback(split=False, peers=len(addresses), shard=rank, listen=addresses[rank], join=addresses[:rank])]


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


def read_sequences(job: Job) -> tuple[Tensor, Tensor]:
    """Returns the training and the validation set, which are a random split of the text."""
    text = Path(job["data"]).read_text(encoding="utf-8")
    sequences = torch.tensor(AutoTokenizer.from_pretrained(job["model"])(text).input_ids).unfold(0, CONTEXT, CONTEXT)
    shuffled = sequences[torch.randperm(len(sequences), generator=torch.Generator().manual_seed(job["seed"]))]
    return shuffled[VALIDATION_SEQUENCES:], shuffled[:VALIDATION_SEQUENCES]


def train(job: Job, rank: int, model: nn.Module, shard: Tensor) -> Schedule:
    arguments = TrainingArguments(
        str(Path(job["scratch"], str(rank))),
        max_steps=job["steps"] * (4 if job["seconds"] else 1),
        per_device_train_batch_size=job["settings"].get("batch", job["batch"]),
        use_cpu=True,
        save_strategy="no",
        disable_tqdm=True,
        remove_unused_columns=False,
    )
    rate = job["settings"].get("learning rate", LEARNING_RATE)
    optimizer = torch.optim.AdamW(model.parameters(), rate, weight_decay=0, fused=True)
    schedule = Schedule(job, rank, model)
    trainer = Trainer(
        with_ddp(job, rank, model) if job["system"] in ("ddp", "powersgd") else model,
        arguments,
        train_dataset=[{"input_ids": each, "labels": each} for each in shard],
        optimizers=(optimizer, torch.optim.lr_scheduler.LambdaLR(optimizer, schedule.factor)),
        callbacks=[schedule, *callbacks_of(job, rank, optimizer)],
    )
    schedule.snapshot(trainer.train().global_step)
    return schedule


@torch.no_grad()
def validation_loss(job: Job, weights: Tensor, validation: Tensor) -> float:
    # Use a new model, because a system may still write to the trained one.
    model = AutoModelForCausalLM.from_pretrained(job["model"], dtype=torch.float32)
    nn.utils.vector_to_parameters(weights, model.parameters())
    return torch.stack([model(each, labels=each).loss for each in validation.split(2)]).mean().item()


def main(job: Job, rank: int) -> None:
    # Child processes, such as the sidecar, inherit this core.
    os.sched_setaffinity(0, [sorted(os.sched_getaffinity(0))[job["core"] + rank]])
    torch.set_flush_denormal(True)
    training, validation = read_sequences(job)
    model = AutoModelForCausalLM.from_pretrained(job["model"], dtype=torch.float32)
    schedule = train(job, rank, model, training[rank :: len(job["addresses"])])
    if rank == 0:
        scores = [
            {"seconds": seconds, "steps": steps, "loss": validation_loss(job, weights, validation)}
            for seconds, steps, weights in schedule.snapshots
        ]
        print(json.dumps({"scores": scores}), flush=True)
    # Stay connected, because a slower process may still need this one.
    sys.stdin.read()


if __name__ == "__main__":
    main(json.loads(Path(sys.argv[1]).read_text()), int(sys.argv[2]))
