"""Trains one LoRA adapter on SmolLM2-135M. Shard 0 holds the base in 4 bits, and shard 1 in float32.

    murmur exec --peers 2 -- python python/benchmarks/qlora.py TEXT
    murmur exec --peers 2 -- python python/benchmarks/qlora.py TEXT --alone    # the same steps, without joining

Each peer prints one JSON line with a hash of its adapter, and its validation loss on its own base.
"""

import argparse
import hashlib
import json
import os
from pathlib import Path

import torch
from finetune import CONTEXT, batches, validation_loss
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer, BitsAndBytesConfig

import murmuration


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    torch.manual_seed(options.seed)
    shard = int(os.environ["MURMUR_SHARD"])
    tokenizer = AutoTokenizer.from_pretrained(options.model)
    tokens = torch.tensor(tokenizer(options.text.read_text(), verbose=False).input_ids)
    rows = tokens[: len(tokens) // CONTEXT * CONTEXT].view(-1, CONTEXT)
    train, test = rows[: -len(rows) // 10], rows[-len(rows) // 10 :][::16][:32]
    nf4 = BitsAndBytesConfig(load_in_4bit=True, bnb_4bit_quant_type="nf4", bnb_4bit_compute_dtype=torch.float32)
    base = AutoModelForCausalLM.from_pretrained(
        options.model, dtype=torch.float32, quantization_config=nf4 if shard == 0 else None
    )
    # Training mode also keeps bitsandbytes from repacking its weights for inference on a CPU.
    model = get_peft_model(base, LoraConfig(r=8, lora_alpha=16, target_modules="all-linear")).train()
    adapter = [each for each in model.parameters() if each.requires_grad]
    optimizer = torch.optim.AdamW(adapter, options.rate, (0.9, 0.99), weight_decay=0, fused=True)
    scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min((step + 1) / 4, 1 - step / options.steps))
    swarm = None if options.alone else murmuration.join(model, optimizer)
    source = batches(train, [shard], 2, options)
    for _ in range(options.steps):
        batch = next(source)
        model(batch, labels=batch).loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        scheduler.step()
    summary = {} if swarm is None else {key: swarm.finish()[key] for key in ("complete", "warnings")}
    digest = hashlib.sha256(b"".join(each.detach().numpy().tobytes() for each in adapter)).hexdigest()[:16]
    print(json.dumps({"shard": shard, "adapter": digest, "loss": validation_loss(model, test), **summary}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("text", type=Path)
    parser.add_argument("--model", default="HuggingFaceTB/SmolLM2-135M")
    parser.add_argument("--alone", action="store_true")
    parser.add_argument("--rate", type=float, default=2e-3, help="the learning rate")
    parser.add_argument("--batch", type=int, default=1)
    parser.add_argument("--steps", type=int, default=32)
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
