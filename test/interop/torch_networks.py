"""Runs inference on raw data with a model from `murmur export --to safetensors`, using only the exported file.

python torch_networks.py KIND...

For each kind, it reads the model KIND.safetensors and the data in the file KIND:

images     one byte per pixel, image after image
text       a text as long as the model's context

Prints the outputs of each kind as JSON, and the name of the likeliest one of the first sample.
"""

import json
import sys

import torch
import torch.nn.functional as F
from safetensors import safe_open


def infer(kind):
    with safe_open(f"{kind}.safetensors", "pt") as file:
        metadata = file.metadata()
        weights = {name: file.get_tensor(name) for name in file.keys()}
    preparation = json.loads(metadata["preparation"])
    with open(kind, "rb") as raw:
        content = raw.read()
    if kind == "images":
        outputs = convolutions(weights, images(content, preparation["input"]))
        names = json.loads(metadata["classes"])
    else:
        names = preparation["input"]["tokens"]["characters"]
        tokens = torch.tensor([[names.index(character) for character in content.decode()]])
        outputs = transformer(weights, tokens, heads=2)
    likeliest = names[outputs.reshape(-1, outputs.shape[-1])[0].argmax()]
    return {"outputs": outputs.flatten().tolist(), "likeliest": likeliest}


def images(content, scaling):
    pixels = torch.frombuffer(bytearray(content), dtype=torch.uint8).reshape(-1, *scaling["shape"])
    mean, deviation = torch.tensor(scaling["mean"]), torch.tensor(scaling["deviation"])
    return ((pixels / 255 - mean) / deviation).permute(0, 3, 1, 2)


def convolutions(weights, x):
    """Two convolutions with batch norm, the second with a skip connection."""

    def normed(x, number):
        x = F.conv2d(x, weights[f"conv2d_{number}/kernel"].permute(3, 2, 0, 1), padding="same")
        mean, variance, gain, bias = (
            weights[f"batch_normalization_{number}/{name}"]
            for name in ("moving_mean", "moving_variance", "gamma", "beta")
        )
        return F.batch_norm(x, mean, variance, gain, bias, eps=1e-5)

    x = F.relu(normed(x, 1))
    x = F.max_pool2d(F.relu(x + normed(x, 2)), 2)
    # Channels last, to match the rows of the dense weight matrix.
    x = x.permute(0, 2, 3, 1).flatten(1)
    return x @ weights["dense_1/kernel"] + weights["dense_1/bias"]


def transformer(weights, tokens, heads):
    """GPT-2's blocks without biases; the output layer is tied to the embedding."""
    table = weights["embedding_1/embeddings"]
    x = table[tokens] + weights["position_embedding_1/embeddings"]

    def norm(x, number):
        return F.layer_norm(x, x.shape[-1:], weights[f"layer_normalization_{number}/gamma"], eps=1e-5)

    blocks = sum(name.endswith("/qkv_kernel") for name in weights)
    for block in range(blocks):
        attention = f"multi_head_attention_{block + 1}"
        parts = (norm(x, 2 * block + 1) @ weights[f"{attention}/qkv_kernel"]).chunk(3, dim=-1)
        queries, keys, values = (part.unflatten(-1, (heads, -1)).transpose(1, 2) for part in parts)
        mixed = F.scaled_dot_product_attention(queries, keys, values, is_causal=True)
        x = x + mixed.transpose(1, 2).flatten(2) @ weights[f"{attention}/output_kernel"]
        wide = F.gelu(norm(x, 2 * block + 2) @ weights[f"dense_{2 * block + 1}/kernel"], approximate="tanh")
        x = x + wide @ weights[f"dense_{2 * block + 2}/kernel"]
    return norm(x, 2 * blocks + 1) @ table.T


print(json.dumps({kind: infer(kind) for kind in sys.argv[1:]}))
