"""Fine-tunes a language model on a text file, with LoRA and MLX.

pip install mlx-lm    # on Linux, also "mlx[cpu]"
MURMUR_JOIN=lan MURMUR_NAME=book MURMUR_PEERS=2 MURMUR_KEY=... python examples/mlx_lora.py --text book.txt

Another machine may run lora.py instead, with the same variables, model and steps. Both then train one adapter.
"""

import argparse
import itertools
import json
from pathlib import Path

import mlx.core as mx
import mlx_lm
from mlx import nn, optimizers
from mlx.utils import tree_flatten
from mlx_lm.tuner.utils import linear_to_lora_layers

import murmuration.mlx

CONTEXT, BATCH = 128, 4
# In PEFT, the scale is lora_alpha / r.
LORA = {"rank": 8, "scale": 2.0, "dropout": 0.0}

parser = argparse.ArgumentParser(description="Fine-tune a language model on a text file with LoRA.")
parser.add_argument("--text", type=Path, required=True, help="a UTF-8 text file, the same on every peer")
parser.add_argument("--model", default="HuggingFaceTB/SmolLM2-135M-Instruct", help="a model on the Hub, or a folder")
parser.add_argument("--steps", type=int, default=100, help="optimizer steps per peer, on average")
parser.add_argument("--output", type=Path, default=Path("runs/mlx-lora"), help="where to save the adapter")
args = parser.parse_args()

model, tokenizer = mlx_lm.load(args.model)
tokens = tokenizer.encode(args.text.read_text(encoding="utf-8"), verbose=False)
if len(tokens) < CONTEXT:
    parser.error(f"{args.text} has fewer than {CONTEXT} tokens")
chunks = mx.array(tokens[: len(tokens) - len(tokens) % CONTEXT]).reshape(-1, CONTEXT)

# On a CPU, only float32 is fast.
if mx.default_device() == mx.cpu:
    model.set_dtype(mx.float32)
model.freeze()
linear_to_lora_layers(model, len(model.layers), LORA)
optimizer = optimizers.Adam(1e-3, bias_correction=True)


def loss_of(batch: mx.array) -> mx.array:
    return nn.losses.cross_entropy(model(batch[:, :-1]).astype(mx.float32), batch[:, 1:], reduction="mean")


scheduler = optimizers.linear_schedule(1e-3, 0, args.steps)
with murmuration.mlx.join(model, optimizer, max_steps=args.steps, batch_size=BATCH, scheduler=scheduler) as swarm:
    if len(chunks) < swarm.peers:
        parser.error(f"{args.text} is too short for {swarm.peers} peers")
    # Each iteration over the share is a new epoch.
    samples = itertools.chain.from_iterable(itertools.repeat(swarm.split(chunks)))
    while not swarm.done:
        loss, gradients = nn.value_and_grad(model, loss_of)(mx.stack(list(itertools.islice(samples, BATCH))))
        optimizer.update(model, gradients)
        swarm.step()
        swarm.log(loss=loss)

# Every peer holds the same adapter. `mlx_lm.generate --adapter-path` reads this folder.
if swarm.is_main:
    args.output.mkdir(parents=True, exist_ok=True)
    mx.save_safetensors(str(args.output / "adapters.safetensors"), dict(tree_flatten(model.trainable_parameters())))
    config = {"num_layers": len(model.layers), "lora_parameters": LORA}
    (args.output / "adapter_config.json").write_text(json.dumps(config))
    print(f"saved {args.output}, fingerprint {swarm.finish()['fingerprint']}")
