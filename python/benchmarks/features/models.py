"""The models of `benchmarks/features/scenario.ts` in PyTorch."""

from itertools import pairwise

import torch
from torch import Tensor, nn
from torch.nn import functional

VOCABULARY = 65
CONTEXT = 256

type Cache = dict[nn.Module, Tensor]


class Block(nn.Module):
    def __init__(self, width: int, heads: int) -> None:
        super().__init__()
        self.heads = heads
        self.qkv = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 3 * width))
        self.out = nn.Linear(width, width)
        self.mlp = nn.Sequential(
            nn.LayerNorm(width), nn.Linear(width, 4 * width), nn.GELU(), nn.Linear(4 * width, width)
        )

    def forward(self, x: Tensor, cache: Cache | None, position: int) -> Tensor:
        qkv = self.qkv(x).unflatten(-1, (3, self.heads, -1)).permute(2, 0, 3, 1, 4)
        query, keys_and_values = qkv[0], qkv[1:]
        if cache is not None:
            if self not in cache:
                cache[self] = qkv.new_empty(2, 1, self.heads, CONTEXT, qkv.shape[-1])
            cache[self][..., position : position + 1, :] = keys_and_values
            keys_and_values = cache[self][..., : position + 1, :]
        attended = functional.scaled_dot_product_attention(query, *keys_and_values, is_causal=cache is None)
        x = x + self.out(attended.transpose(1, 2).flatten(2))
        return x + self.mlp(x)


class Gpt(nn.Module):
    def __init__(self, width: int, heads: int, blocks: int) -> None:
        super().__init__()
        self.tokens = nn.Embedding(VOCABULARY, width)
        self.positions = nn.Embedding(CONTEXT, width)
        self.blocks = nn.ModuleList(Block(width, heads) for _ in range(blocks))
        self.norm = nn.LayerNorm(width)

    def forward(self, tokens: Tensor, cache: Cache | None = None, position: int = 0) -> Tensor:
        x = self.tokens(tokens) + self.positions.weight[position : position + tokens.shape[1]]
        for block in self.blocks:
            x = block(x, cache, position)
        return (self.norm(x) @ self.tokens.weight.T).transpose(1, 2)

    @torch.inference_mode()
    def generate(self, length: int) -> None:
        """Samples tokens with cached keys and values."""
        token, cache = torch.zeros(1, 1, dtype=torch.long), {}
        for position in range(length):
            token = torch.multinomial(self(token, cache, position)[..., 0].div(0.8).softmax(1), 1)


def mlp(*widths: int) -> nn.Module:
    hidden = [layer for pair in pairwise((784, *widths)) for layer in (nn.Linear(*pair), nn.ReLU())]
    return nn.Sequential(nn.Flatten(), *hidden, nn.Linear(widths[-1], 10))


def cnn() -> nn.Module:
    def block(inputs: int, filters: int) -> nn.Module:
        return nn.Sequential(nn.Conv2d(inputs, filters, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2))

    return nn.Sequential(block(1, 24), block(24, 72), nn.Flatten(), nn.Linear(72 * 7 * 7, 10))


def separable() -> nn.Module:
    def block(inputs: int, filters: int) -> nn.Module:
        depthwise = nn.Conv2d(inputs, inputs, 5, padding=2, groups=inputs), nn.BatchNorm2d(inputs), nn.ReLU()
        return nn.Sequential(*depthwise, nn.Conv2d(inputs, filters, 1), nn.BatchNorm2d(filters), nn.ReLU())

    head = nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(72, 10)
    return nn.Sequential(nn.Conv2d(1, 24, 3, padding=1), block(24, 40), block(40, 72), *head)


MODELS = {
    "small-mlp": lambda: mlp(200),
    "large-mlp": lambda: mlp(1536, 1536, 768),
    "cnn": lambda: cnn().to(memory_format=torch.channels_last),
    "separable": lambda: separable().to(memory_format=torch.channels_last),
    "small-gpt": lambda: Gpt(96, 3, 3),
    "large-gpt": lambda: Gpt(512, 8, 4),
}


def batch_for(name: str) -> tuple[Tensor, Tensor]:
    if name.endswith("gpt"):
        tokens = torch.randint(VOCABULARY, (2, CONTEXT + 1))
        return tokens[:, :-1], tokens[:, 1:]
    return torch.rand(48, 1, 28, 28), torch.randint(10, (48,))


def optimizer_for(model: nn.Module) -> torch.optim.Optimizer:
    return torch.optim.AdamW(model.parameters(), fused=True)


def train_step(model: nn.Module, optimizer: torch.optim.Optimizer, name: str) -> None:
    inputs, targets = batch_for(name)
    optimizer.zero_grad()
    functional.cross_entropy(model(inputs), targets).backward()
    nn.utils.clip_grad_norm_(model.parameters(), 1)
    optimizer.step()


def export_onnx(model: nn.Module, name: str, path: str) -> None:
    # The older exporter is many times as fast as the default one.
    inputs = batch_for(name)[0]
    torch.onnx.export(model.eval(), (inputs,), path, input_names=["x"], dynamic_axes={"x": [0]}, dynamo=False)
