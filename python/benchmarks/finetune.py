"""Fine-tunes distilgpt2 on a text with a stock AdamW, and prints the validation loss and the bytes sent.

    murmur exec --peers 4 -- python python/benchmarks/finetune.py TEXT              # all weights
    murmur exec --peers 4 -- python python/benchmarks/finetune.py TEXT --lora 8     # an adapter
    python python/benchmarks/finetune.py TEXT --shards 4 --synchronous              # what DDP computes
    python python/benchmarks/finetune.py TEXT --shards 4                            # one peer alone on its quarter

The last two are references. They do not join a swarm, and they draw the same samples as the peers do.
"""

import argparse
import hashlib
import json
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

import torch
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer

import murmuration

CONTEXT = 64
CURVE_ROWS = 16


class ComputeTimer:
    """Sums the time from `start()` to the end of each optimizer step. Create it before joining, to exclude syncs."""

    def __init__(self, optimizer: torch.optim.Optimizer) -> None:
        self.seconds = 0.0
        self.began = 0.0
        optimizer.register_step_post_hook(self.stop)

    def start(self) -> None:
        self.began = time.perf_counter()

    def stop(self, *_: object) -> None:
        self.seconds += time.perf_counter() - self.began


def batches(
    rows: torch.Tensor, shards: Iterable[int], peers: int, options: argparse.Namespace
) -> Iterator[torch.Tensor]:
    """Yields the concatenation of one batch from each of the shards."""
    sources = [(rows.chunk(peers)[each], torch.Generator().manual_seed(1000 * options.seed + each)) for each in shards]
    while True:
        yield torch.cat([part[torch.randint(len(part), (options.batch,), generator=rng)] for part, rng in sources])


@torch.no_grad()
def validation_loss(model: torch.nn.Module, rows: torch.Tensor) -> float:
    return sum(model(part, labels=part).loss.item() * len(part) for part in rows.split(8)) / len(rows)


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.manual_seed(options.seed)
    tokens = torch.tensor(
        AutoTokenizer.from_pretrained(options.model)(options.text.read_text(), verbose=False).input_ids
    )
    rows = tokens[: len(tokens) // CONTEXT * CONTEXT].view(-1, CONTEXT)
    train, test = rows[: -len(rows) // 10], rows[-len(rows) // 10 :][::8][:64]
    model = AutoModelForCausalLM.from_pretrained(options.model, dtype=torch.float32)
    if options.lora:
        config = LoraConfig(
            r=options.lora, lora_alpha=2 * options.lora, target_modules="all-linear", fan_in_fan_out=True
        )
        model = get_peft_model(model, config)
    model.eval()
    parameters = [each for each in model.parameters() if each.requires_grad]
    optimizer = torch.optim.AdamW(parameters, 2e-3 if options.lora else 2e-4, (0.9, 0.99), weight_decay=0, fused=True)
    scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min((step + 1) / 4, 1 - step / options.steps))
    timer = ComputeTimer(optimizer)
    curve_steps = {round(options.steps * (point + 1) / options.curve) for point in range(options.curve)}
    curve_rows = test[:: max(1, len(test) // CURVE_ROWS)]
    curve = []

    def fit(source: Iterator[torch.Tensor], first_step: int) -> None:
        for step in range(first_step + 1, options.steps + 1):
            timer.start()
            batch = next(source)
            optimizer.zero_grad()
            model(batch, labels=batch).loss.backward()
            optimizer.step()
            scheduler.step()
            if step in curve_steps:
                curve.append((step, validation_loss(model, curve_rows)))

    if options.shards:
        shard = 0
        began = time.perf_counter()
        fit(batches(train, range(options.shards if options.synchronous else 1), options.shards, options), 0)
        result = {"steps": options.steps}
    else:
        with murmuration.join(model, optimizer, scheduler=scheduler, budget=options.budget) as swarm:
            shard = swarm.shard
            began = time.perf_counter()
            fit(batches(train, [shard], swarm.peers, options), swarm.steps)
        result = {**swarm.finish()}
    result["seconds"] = round(time.perf_counter() - began, 2)
    result["compute_seconds"] = round(timer.seconds, 2)
    result["parameters"] = sum(each.numel() for each in parameters)

    weights = hashlib.sha256()
    for parameter in parameters:
        weights.update(parameter.detach().numpy())
    result["weights"] = weights.hexdigest()[:16]
    if options.out:
        model.save_pretrained(options.out / str(shard))
    if shard == 0:
        result["loss"] = validation_loss(model, test)
        if curve:
            # The curve uses a subset of the rows, so it is shifted to end at the loss on all of them.
            result["curve"] = [(step, result["loss"] + (loss - curve[-1][1])) for step, loss in curve]
    print(json.dumps(result))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("text", type=Path)
    parser.add_argument("--model", default="distilbert/distilgpt2")
    parser.add_argument("--lora", type=int, default=0, help="the rank of the adapter, or 0 to train all weights")
    parser.add_argument("--batch", type=int, default=2)
    parser.add_argument("--steps", type=int, default=48)
    parser.add_argument("--shards", type=int, default=0, help="train without a swarm, on the first of this many shards")
    parser.add_argument("--synchronous", action="store_true", help="with --shards, take a batch from every shard")
    parser.add_argument(
        "--curve", type=int, default=0, help="the number of validation losses to report during training"
    )
    parser.add_argument("--budget", type=float, help="bytes per second")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--out", type=Path, help="the folder in which each peer saves its model")
    main(parser.parse_args())
