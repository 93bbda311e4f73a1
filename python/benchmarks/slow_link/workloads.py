"""Small models with stock optimizers, which train in a minute on one core."""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import torch
from torch import Tensor, nn
from torch.nn import functional
from torch.optim import Optimizer

CONTEXT = 32
WIDTH = 96


@dataclass(frozen=True)
class Workload:
    """A row of `shards` or `validation` is one sample. A model maps rows to their mean loss."""

    shards: list[Tensor]
    validation: Tensor
    model: Callable[[], nn.Module]
    optimizers: Callable[[nn.Module, float], list[Optimizer]]
    batch: int

    def batches(self, shard: int, seed: int) -> Iterator[Tensor]:
        generator = torch.Generator().manual_seed(100 * seed + shard)
        while True:
            yield self.shards[shard][torch.randint(len(self.shards[shard]), (self.batch,), generator=generator)]


class Worker:
    """A model with its optimizers. The learning rate warms up for a tenth of the steps, and then decays to 5%."""

    def __init__(self, workload: Workload, rate: float, steps: int, seed: int) -> None:
        def schedule(step: int) -> float:
            return min((step + 1) / (steps / 10), 0.05 + 0.95 * (1 + math.cos(math.pi * step / steps)) / 2)

        torch.manual_seed(seed)
        self.model = workload.model()
        self.weights = nn.utils.parameters_to_vector(self.model.parameters()).detach()
        """The parameters are views of this vector."""
        nn.utils.vector_to_parameters(self.weights, self.model.parameters())
        self.optimizers = workload.optimizers(self.model, rate)
        self.schedulers = [torch.optim.lr_scheduler.LambdaLR(each, schedule) for each in self.optimizers]
        self._validation = workload.validation

    def backward(self, *batches: Tensor) -> None:
        """Averages the gradients of the batches. As under DDP, batch norm sees each batch by itself."""
        self.model.zero_grad()
        for rows in batches if isinstance(self.model, ResNet) else [torch.cat(batches)]:
            (self.model(rows) * len(rows) / sum(map(len, batches))).backward()
        if isinstance(self.model, Gpt):
            nn.utils.clip_grad_norm_(self.model.parameters(), 1.0)

    def step(self) -> None:
        for each in (*self.optimizers, *self.schedulers):
            each.step()

    @torch.no_grad()
    def validation_loss(self) -> float:
        # Batch norm uses the statistics of the validation set, so that no method gains or loses by its running ones.
        return self.model(self._validation).item()


class Attention(nn.Module):
    """A transformer block."""

    def __init__(self) -> None:
        super().__init__()
        self.norm1, self.norm2 = nn.LayerNorm(WIDTH), nn.LayerNorm(WIDTH)
        self.qkv, self.out = nn.Linear(WIDTH, 3 * WIDTH, bias=False), nn.Linear(WIDTH, WIDTH, bias=False)
        self.up, self.down = nn.Linear(WIDTH, 4 * WIDTH, bias=False), nn.Linear(4 * WIDTH, WIDTH, bias=False)

    def forward(self, x: Tensor) -> Tensor:
        q, k, v = self.qkv(self.norm1(x)).unflatten(-1, (3, 4, -1)).permute(2, 0, 3, 1, 4)
        x = x + self.out(functional.scaled_dot_product_attention(q, k, v, is_causal=True).transpose(1, 2).flatten(2))
        return x + self.down(functional.gelu(self.up(self.norm2(x))))


class Gpt(nn.Module):
    def __init__(self, symbols: int) -> None:
        super().__init__()
        self.tokens, self.positions = nn.Embedding(symbols, WIDTH), nn.Embedding(CONTEXT, WIDTH)
        self.blocks, self.norm = nn.Sequential(Attention(), Attention()), nn.LayerNorm(WIDTH)
        for parameter in self.parameters():
            if parameter.dim() > 1:
                nn.init.normal_(parameter, std=0.02)

    def forward(self, rows: Tensor) -> Tensor:
        x = self.blocks(self.tokens(rows[:, :-1]) + self.positions.weight)
        return functional.cross_entropy((self.norm(x) @ self.tokens.weight.T).flatten(0, 1), rows[:, 1:].flatten())


def convolution(inputs: int, outputs: int, size: int = 3, stride: int = 1) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, size, stride, size // 2, bias=False), nn.BatchNorm2d(outputs))


class Residual(nn.Module):
    def __init__(self, inputs: int, outputs: int, stride: int) -> None:
        super().__init__()
        self.main = nn.Sequential(convolution(inputs, outputs, 3, stride), nn.ReLU(), convolution(outputs, outputs))
        self.shortcut = nn.Identity() if stride == 1 else convolution(inputs, outputs, 1, stride)

    def forward(self, x: Tensor) -> Tensor:
        return functional.relu(self.main(x) + self.shortcut(x))


class ResNet(nn.Sequential):
    def __init__(self) -> None:
        stem = (convolution(3, 32, 3, 2), nn.ReLU(), nn.MaxPool2d(2))
        blocks = (Residual(32, 32, 1), Residual(32, 64, 2), Residual(64, 96, 2))
        super().__init__(*stem, *blocks, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(96, 10))

    def logits(self, rows: Tensor) -> Tensor:
        return super().forward((rows[:, 1:].reshape(-1, 3, 32, 32).float() - 120) / 64)

    def forward(self, rows: Tensor) -> Tensor:
        return functional.cross_entropy(self.logits(rows), rows[:, 0].long())


def adamw(model: nn.Module, rate: float) -> list[Optimizer]:
    return [torch.optim.AdamW(model.parameters(), rate, (0.9, 0.95), weight_decay=0.1, fused=True)]


def muon(model: nn.Module, rate: float) -> list[Optimizer]:
    matrices = {name: each for name, each in model.named_parameters() if "blocks" in name and each.dim() == 2}
    others = [each for name, each in model.named_parameters() if name not in matrices]
    return [
        torch.optim.Muon(list(matrices.values()), rate, weight_decay=0.1, adjust_lr_fn="match_rms_adamw"),
        torch.optim.AdamW(others, rate, (0.9, 0.95), weight_decay=0.1, fused=True),
    ]


def sgd(model: nn.Module, rate: float) -> list[Optimizer]:
    return [torch.optim.SGD(model.parameters(), rate, momentum=0.9, weight_decay=5e-4, fused=True)]


def read_bytes(*files: Path) -> Tensor:
    return torch.frombuffer(bytearray(b"".join(each.read_bytes() for each in files)), dtype=torch.uint8)


def load(name: str, data: Path, peers: int) -> Workload:
    """`data` is a text file for `gpt` and `muon`, and the folder of CIFAR-10's binary batches for `resnet`."""
    if name == "resnet":
        train = read_bytes(*sorted(data.glob("data_batch_*.bin"))).view(-1, 1 + 3 * 32 * 32)
        test = read_bytes(data / "test_batch.bin").view(-1, train.shape[1])[:4000]
        return Workload(list(train.chunk(peers)), test, ResNet, sgd, batch=8)
    symbols, text = read_bytes(data).long().unique(return_inverse=True)
    cut = len(text) * 19 // 20
    shards = [each.unfold(0, CONTEXT + 1, 1) for each in text[:cut].chunk(peers)]
    validation = text[cut:].unfold(0, CONTEXT + 1, CONTEXT)[:1700]
    return Workload(shards, validation, lambda: Gpt(len(symbols)), muon if name == "muon" else adamw, batch=8)
