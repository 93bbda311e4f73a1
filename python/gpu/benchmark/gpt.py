"""The benchmark's GPT and its training step: float32 weights, bfloat16 autocast on a GPU, and fused AdamW."""

import time
from collections.abc import Iterator

import numpy as np
import torch
import torch.nn.functional as F
from corpus import VOCABULARY
from torch import Tensor, nn

DEVICE = "cuda" if torch.cuda.is_available() else "cpu"
CONTEXT, VALIDATION_BATCHES = (512, 32) if DEVICE == "cuda" else (16, 4)
HEAD = 64
# The width and the depth.
SIZES = {"1M": (64, 2), "9M": (320, 3), "34M": (512, 8), "126M": (768, 16), "1B": (2048, 20)}


def rotate(x: Tensor, cos: Tensor, sin: Tensor) -> Tensor:
    first, second = F.rms_norm(x.float(), (HEAD,)).chunk(2, -1)
    return torch.cat([first * cos + second * sin, second * cos - first * sin], -1).to(x.dtype)


class Block(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.attention_norm, self.mlp_norm = nn.RMSNorm(width), nn.RMSNorm(width)
        self.qkv, self.projection = nn.Linear(width, 3 * width, False), nn.Linear(width, width, False)
        self.up, self.down = nn.Linear(width, 4 * width, False), nn.Linear(4 * width, width, False)

    def forward(self, x: Tensor, cos: Tensor, sin: Tensor) -> Tensor:
        q, k, v = self.qkv(self.attention_norm(x)).unflatten(2, (3, -1, HEAD)).permute(2, 0, 3, 1, 4)
        mixed = F.scaled_dot_product_attention(rotate(q, cos, sin), rotate(k, cos, sin), v, is_causal=True)
        x = x + self.projection(mixed.transpose(1, 2).flatten(2))
        return torch.add(x, self.down(F.gelu(self.up(self.mlp_norm(x)))))


class GPT(nn.Module):
    """Has rotary positions and tied embeddings. It returns the loss."""

    def __init__(self, size: str) -> None:
        super().__init__()
        width, depth = SIZES[size]
        torch.manual_seed(1)
        with torch.device(DEVICE):
            self.embedding, self.norm = nn.Embedding(VOCABULARY, width), nn.RMSNorm(width)
            self.blocks = nn.ModuleList(Block(width) for _ in range(depth))
            angles = torch.arange(CONTEXT)[:, None] * 10_000 ** -torch.linspace(0, 1, HEAD // 2)
        self.cos, self.sin = angles.cos(), angles.sin()
        for name, each in self.named_parameters():
            is_residual = name.endswith(("projection.weight", "down.weight"))
            if each.dim() > 1:
                nn.init.normal_(each, std=0.02 / (2 * depth if is_residual else 1) ** 0.5)
        self.size = sum(each.numel() for each in self.parameters())

    def forward(self, tokens: Tensor) -> Tensor:
        with torch.autocast(DEVICE, torch.bfloat16, enabled=DEVICE == "cuda"):
            x = self.embedding(tokens[:, :-1])
            for block in self.blocks:
                x = block(x, self.cos, self.sin)
            logits = F.linear(self.norm(x), self.embedding.weight)
            return F.cross_entropy(logits.flatten(0, 1), tokens[:, 1:].flatten())


def batches(split: str, size: int, shard: int = 0, shards: int = 1) -> Iterator[Tensor]:
    """Yields one shard of the corpus in the current folder, epoch after epoch."""
    tokens = torch.from_numpy(np.load(f"{split}.npy"))
    windows = tokens.unfold(0, CONTEXT + 1, CONTEXT + 1).to(DEVICE)
    generator = torch.Generator().manual_seed(1)
    while True:
        order = torch.randperm(len(windows), generator=generator)[shard::shards].to(DEVICE)
        for rows in order.unfold(0, size, size):
            yield windows[rows].long()


@torch.no_grad()
def validation_loss(model: GPT) -> float:
    source = batches("valid", 16)
    return round(torch.stack([model(next(source)) for _ in range(VALIDATION_BATCHES)]).mean().item(), 4)


def schedule(step: float, steps: int) -> float:
    """Warms up for a tenth of the run, and then decays linearly."""
    return max(0, min((step + 1) / (0.1 * steps), (steps - step) / (0.9 * steps)))


class Loop:
    def __init__(self, model: GPT, source: Iterator[Tensor]) -> None:
        self.model, self.source = model, source
        self.micro_batches = 1
        matrices, vectors = ([each for each in model.parameters() if each.dim() == dim] for dim in (2, 1))
        groups = [{"params": matrices, "weight_decay": 0.1}, {"params": vectors, "weight_decay": 0}]
        self.optimizer = torch.optim.AdamW(groups, betas=(0.9, 0.99), fused=True)

    def step(self, learning_rate: float, pace: float = 0) -> float:
        """Takes a step of at least `pace` seconds, and reads its loss as most loops do. Returns its seconds."""
        began = time.perf_counter()
        for _ in range(self.micro_batches):
            loss = self.model(next(self.source))
            (loss / self.micro_batches).backward()
        nn.utils.clip_grad_norm_(self.model.parameters(), 1)
        for group in self.optimizer.param_groups:
            group["lr"] = learning_rate
        self.optimizer.step()
        self.optimizer.zero_grad()
        loss.item()
        time.sleep(max(0, began + pace - time.perf_counter()))
        return time.perf_counter() - began

    def time_steps(self, count: int, pace: float = 0) -> float:
        """Returns the mean seconds of steps that leave the weights as they are."""
        return sum(self.step(0, pace) for _ in range(count)) / count
