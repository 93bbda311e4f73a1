"""Fine-tunes a language model on a text file, with LoRA and the Hugging Face Trainer.

pip install transformers accelerate peft
murmur exec --peers 4 -- python examples/lora.py --text book.txt
murmur compare --target eval_loss=4 --peers 2 --steps 300ms -- python examples/lora.py --text book.txt --steps 40
"""

import argparse
from pathlib import Path

import torch
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer, Trainer, TrainingArguments

from murmuration.transformers import SwarmCallback

CONTEXT = 128
VALIDATION_CHUNKS = 8

parser = argparse.ArgumentParser(description="Fine-tune a language model on a text file with LoRA.")
parser.add_argument("--text", type=Path, required=True, help="a UTF-8 text file, the same on every peer")
parser.add_argument("--model", default="distilbert/distilgpt2", help="a model on the Hub, or a folder")
parser.add_argument("--steps", type=int, default=100, help="optimizer steps per peer, on average")
parser.add_argument("--output", type=Path, default=Path("runs/lora"), help="where to save the adapter")
args = parser.parse_args()

tokenizer = AutoTokenizer.from_pretrained(args.model)
tokens = torch.tensor(tokenizer(args.text.read_text(encoding="utf-8"), verbose=False).input_ids)
dataset = [{"input_ids": chunk, "labels": chunk} for chunk in tokens.split(CONTEXT) if len(chunk) == CONTEXT]
if len(dataset) < 2:
    parser.error(f"{args.text} has fewer than {2 * CONTEXT} tokens")
held_out = min(VALIDATION_CHUNKS, len(dataset) // 2)
training, validation = dataset[:-held_out], dataset[-held_out:]

model = AutoModelForCausalLM.from_pretrained(args.model)
model = get_peft_model(model, LoraConfig(task_type="CAUSAL_LM", r=8, lora_alpha=16, target_modules="all-linear"))

settings = TrainingArguments(
    output_dir=args.output,
    max_steps=args.steps,
    per_device_train_batch_size=4,
    learning_rate=1e-3,
    logging_steps=10,
    eval_strategy="steps",
    eval_steps=0.1,
    save_strategy="no",
    disable_tqdm=True,
)
callback = SwarmCallback(max_steps="auto")
trainer = Trainer(model=model, args=settings, train_dataset=training, eval_dataset=validation, callbacks=[callback])
trainer.train()

# Every peer holds the same adapter.
if callback.swarm.is_main:
    trainer.save_model(args.output)
    print(f"saved {args.output}, fingerprint {callback.summary['fingerprint']}")
