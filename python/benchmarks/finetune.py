"""Fine-tunes distilgpt2 on a text with a stock AdamW, and prints the validation loss and the bytes sent.

    murmur exec --peers 4 -- python python/benchmarks/finetune.py TEXT              # all weights
    murmur exec --peers 4 -- python python/benchmarks/finetune.py TEXT --lora 8     # an adapter
    python python/benchmarks/finetune.py TEXT --batch 8                             # what DDP computes
    python python/benchmarks/finetune.py TEXT --shards 4                            # one peer alone on its quarter
"""

import argparse
import hashlib
import json
import time
from pathlib import Path

import torch
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer

import murmuration

CONTEXT = 64


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.manual_seed(options.seed)
    tokens = torch.tensor(AutoTokenizer.from_pretrained(options.model)(options.text.read_text(), verbose=False).input_ids)
    rows = tokens[: len(tokens) // CONTEXT * CONTEXT].view(-1, CONTEXT)
    train, test = rows[: -len(rows) // 10], rows[-len(rows) // 10 :][::8][:64]
    model = AutoModelForCausalLM.from_pretrained(options.model, dtype=torch.float32)
    if options.lora:
        config = LoraConfig(r=options.lora, lora_alpha=2 * options.lora, target_modules="all-linear", fan_in_fan_out=True)
        model = get_peft_model(model, config)
    model.eval()
    parameters = [each for each in model.parameters() if each.requires_grad]
    optimizer = torch.optim.AdamW(parameters, 2e-3 if options.lora else 2e-4, (0.9, 0.99), weight_decay=0, fused=True)
    scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min((step + 1) / 4, 1 - step / options.steps))

    with murmuration.join(model, optimizer, scheduler=scheduler, budget=options.budget) as swarm:
        shard = train.chunk(options.shards or swarm.peers)[swarm.shard]
        generator = torch.Generator().manual_seed(1000 * options.seed + swarm.shard)
        began = time.perf_counter()
        for _ in range(swarm.steps, options.steps):
            batch = shard[torch.randint(len(shard), (options.batch,), generator=generator)]
            optimizer.zero_grad()
            model(batch, labels=batch).loss.backward()
            optimizer.step()
            scheduler.step()
    result = {**swarm.finish(), "seconds": round(time.perf_counter() - began, 1)}

    weights = hashlib.sha256()
    for parameter in parameters:
        weights.update(parameter.detach().numpy())
    result["weights"] = weights.hexdigest()[:16]
    if options.out:
        model.save_pretrained(options.out / str(swarm.shard))
    if swarm.shard == 0:
        with torch.no_grad():
            result["loss"] = sum(model(part, labels=part).loss.item() * len(part) for part in test.split(8)) / len(test)
    print(json.dumps(result))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("text", type=Path)
    parser.add_argument("--model", default="distilbert/distilgpt2")
    parser.add_argument("--lora", type=int, default=0, help="the rank of the adapter, or 0 to train all weights")
    parser.add_argument("--batch", type=int, default=2)
    parser.add_argument("--steps", type=int, default=48)
    parser.add_argument("--shards", type=int, default=0, help="the number of shards, if it is not that of the peers")
    parser.add_argument("--budget", type=float, help="bytes per second")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--out", type=Path, help="the folder in which each peer saves its model")
    main(parser.parse_args())
