"""Pairs each model with its data and a stock optimizer."""

import gzip
import math
import subprocess
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from unittest import mock

import models
import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional
from torch.optim import Optimizer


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
        self.weights = nn.utils.parameters_to_vector(trainable(self.model)).detach()
        """The trainable parameters are views of this vector."""
        nn.utils.vector_to_parameters(self.weights, trainable(self.model))
        self.optimizers = workload.optimizers(self.model, rate)
        self.schedulers = [torch.optim.lr_scheduler.LambdaLR(each, schedule) for each in self.optimizers]
        self._validation = workload.validation

    def backward(self, *batches: Tensor) -> None:
        """Averages the gradients of the batches. As under DDP, batch norm sees each batch by itself."""
        self.model.zero_grad()
        for rows in batches if isinstance(self.model, models.ResNet) else [torch.cat(batches)]:
            (self.model(rows) * len(rows) / sum(map(len, batches))).backward()
        if isinstance(self.model, models.Gpt):
            nn.utils.clip_grad_norm_(self.model.parameters(), 1.0)

    def step(self) -> None:
        for each in (*self.optimizers, *self.schedulers):
            each.step()

    def train(self, sources: Sequence[Iterator[Tensor]], steps: int) -> None:
        """Takes each step with one batch from every source."""
        for _ in range(steps):
            self.backward(*map(next, sources))
            self.step()

    @torch.no_grad()
    def validation_loss(self) -> float:
        # Batch norm uses the statistics of the validation set, so that no method gains or loses by its running ones.
        return self.model(self._validation).item()


class Float32Muon(torch.optim.Muon):
    """Orthogonalizes in float32, because most CPUs emulate bfloat16, which takes five times as long."""

    def step(self, closure: None = None) -> None:
        with mock.patch.object(torch, "bfloat16", torch.float32):
            super().step(closure)


def trainable(model: nn.Module) -> list[nn.Parameter]:
    return [each for each in model.parameters() if each.requires_grad]


def adamw(model: nn.Module, rate: float) -> list[Optimizer]:
    return [torch.optim.AdamW(trainable(model), rate, (0.9, 0.95), weight_decay=0.1, fused=True)]


def muon(model: nn.Module, rate: float) -> list[Optimizer]:
    matrices = {name: each for name, each in model.named_parameters() if "blocks" in name and each.dim() == 2}
    others = [each for name, each in model.named_parameters() if name not in matrices]
    return [
        Float32Muon(list(matrices.values()), rate, weight_decay=0.1, adjust_lr_fn="match_rms_adamw"),
        torch.optim.AdamW(others, rate, (0.9, 0.95), weight_decay=0.1, fused=True),
    ]


def sgd(model: nn.Module, rate: float) -> list[Optimizer]:
    return [torch.optim.SGD(model.parameters(), rate, momentum=0.9, weight_decay=5e-4, fused=True)]


def sparse_adam(model: nn.Module, rate: float) -> list[Optimizer]:
    return [torch.optim.SparseAdam(model.parameters(), rate)]


def read_bytes(*files: Path) -> Tensor:
    return torch.frombuffer(bytearray(b"".join(each.read_bytes() for each in files)), dtype=torch.uint8)


def load(name: str, data: Path, peers: int) -> Workload:
    """`data` is CIFAR-10's folder for `resnet`, MNIST's for `diffusion`, `classes` and `dirichlet`, or else a text.

    The recommender generates its own data. The prefix `large-` enlarges it, `gpt`, `diffusion` or `classes` beyond
    2^23 parameters.
    """
    if name == "large-recommender":
        ids = 70_000
        return replace(_ratings(peers, ids, count=2**22), model=lambda: models.Recommender(ids, 64), batch=2048)
    if (small := name.removeprefix("large-")) != name:
        return _enlarged(small, load(small, data, peers))
    if name == "resnet":
        return _images(data, peers)
    if name == "recommender":
        return _ratings(peers)
    if name == "finetune":
        return _masked_tokens(data, peers, lora_rank=None, batch=4)
    if name == "lora":
        return _masked_tokens(data, peers, lora_rank=32, batch=2)
    if name == "diffusion":
        return _noisy_digits(data, peers)
    if name == "classes":
        return _digits_by_class(data, peers)
    if name == "dirichlet":
        return _digits_by_dirichlet(data, peers)
    if name == "texts":
        return _kinds_of_text(data, peers)
    return _characters(data, peers, muon if name == "muon" else adamw)


def _enlarged(name: str, workload: Workload) -> Workload:
    if name == "gpt":
        symbols = 1 + max(int(each.max()) for each in workload.shards)
        return replace(workload, model=lambda: models.Gpt(symbols, 608), validation=workload.validation[:400])
    if name == "diffusion":
        return replace(workload, model=lambda: models.Diffusion(1408), validation=workload.validation[:4000], batch=64)
    return replace(workload, model=lambda: models.Classifier(2864), batch=32)


def _characters(file: Path, peers: int, optimizers: Callable[[nn.Module, float], list[Optimizer]]) -> Workload:
    symbols, text = read_bytes(file).long().unique(return_inverse=True)
    cut = len(text) * 19 // 20
    shards = [each.unfold(0, models.CONTEXT + 1, 1) for each in text[:cut].chunk(peers)]
    validation = text[cut:].unfold(0, models.CONTEXT + 1, models.CONTEXT)[:1700]
    return Workload(shards, validation, lambda: models.Gpt(len(symbols)), optimizers, batch=8)


def _images(folder: Path, peers: int) -> Workload:
    train = read_bytes(*sorted(folder.glob("data_batch_*.bin"))).view(-1, 1 + 3 * 32 * 32)
    test = read_bytes(folder / "test_batch.bin").view(-1, train.shape[1])[:4000]
    return Workload(list(train.chunk(peers)), test, models.ResNet, sgd, batch=8)


def _ratings(peers: int, ids: int = 8192, rank: int = 4, count: int = 2**20) -> Workload:
    """Generates noisy ratings of a low rank. The frequencies of users and of items follow Zipf's law."""
    generator = torch.Generator().manual_seed(0)
    frequencies = 1 / (torch.arange(ids) + 10.0)[torch.randperm(ids, generator=generator)]
    users, items = torch.multinomial(frequencies, 2 * count, replacement=True, generator=generator).view(2, -1)
    tastes, traits = torch.randn(2, ids, rank, generator=generator) + 0.5
    ratings = (tastes[users] * traits[items]).mean(1) + 0.1 * torch.randn(count, generator=generator)
    rows = torch.stack([users.float(), items.float(), ratings / ratings.std()], 1)
    validation, train = rows[: 2**15], rows[2**15 :]
    return Workload(list(train.chunk(peers)), validation, lambda: models.Recommender(ids), sparse_adam, batch=64)


def _masked_tokens(
    file: Path, peers: int, lora_rank: int | None, batch: int, words: int = 2048, length: int = 16
) -> Workload:
    """Keeps the most frequent tokens of the text, and replaces the others with the unknown token."""
    import transformers

    transformers.logging.set_verbosity_error()
    transformers.logging.disable_progress_bar()
    tokenizer = transformers.AutoTokenizer.from_pretrained(models.ENCODER)
    tokens = torch.tensor([token for line in tokenizer(file.read_text().split("\n\n")).input_ids for token in line])
    frequent = tokens.bincount().argsort(descending=True, stable=True)[: words - 2]
    vocabulary = torch.cat([torch.tensor([tokenizer.mask_token_id, tokenizer.unk_token_id]), frequent])
    text = torch.ones(len(tokenizer), dtype=torch.long).index_copy(0, vocabulary, torch.arange(words))[tokens]
    cut = len(text) * 19 // 20
    shards = [each.unfold(0, length, 1) for each in text[:cut].chunk(peers)]
    validation = text[cut:].unfold(0, length, length)[:600]
    return Workload(shards, validation, lambda: models.MaskedLanguageModel(vocabulary, lora_rank), adamw, batch)


def _digits(folder: Path, part: str) -> tuple[Tensor, Tensor]:
    """Returns MNIST's images at half of their resolution, and their labels."""

    def read(name: str, header: int) -> Tensor:
        content = gzip.decompress((folder / f"{part}-{name}-ubyte.gz").read_bytes())
        return torch.frombuffer(bytearray(content[header:]), dtype=torch.uint8)

    images = functional.avg_pool2d(read("images-idx3", 16).view(-1, 1, 28, 28) / 255, 2)
    return images.flatten(1), read("labels-idx1", 8)


def _noisy_digits(folder: Path, peers: int) -> Workload:
    generator = torch.Generator().manual_seed(0)

    def rows_of(part: str) -> Tensor:
        images = 2 * _digits(folder, part)[0] - 1
        noise, times = torch.randn(images.shape, generator=generator), torch.rand(len(images), 1, generator=generator)
        return torch.cat([images, noise, times], 1)

    return Workload(list(rows_of("train").chunk(peers)), rows_of("t10k"), models.Diffusion, adamw, batch=8)


def _digits_by_class(folder: Path, peers: int) -> Workload:
    """Sorts the images by label, so that each of four peers has two and a half classes."""

    def rows_of(part: str) -> Tensor:
        images, labels = _digits(folder, part)
        return torch.cat([labels[:, None], images], 1)[labels.argsort(stable=True)]

    return Workload(list(rows_of("train").chunk(peers)), rows_of("t10k"), models.Classifier, adamw, batch=8)


def _digits_by_dirichlet(folder: Path, peers: int, concentration: float = 0.3) -> Workload:
    """Deals the images of each class in proportions that are drawn from a Dirichlet distribution."""
    whole, random = _digits_by_class(folder, 1), np.random.default_rng(0)
    (rows,) = whole.shards
    proportions = random.dirichlet([concentration] * peers, 10)[rows[:, 0].long()]
    owners = torch.tensor((proportions.cumsum(1) < random.random((len(rows), 1))).sum(1))
    return replace(whole, shards=[rows[owners == shard] for shard in range(peers)])


def _kinds_of_text(file: Path, peers: int, length: int = 200_000) -> Workload:
    """Four peers have the text, and the manual, the TypeScript and the Python of a release of this project."""

    def released(pattern: str) -> bytes:
        command = ["git", "grep", "-h", "", "767f6c9", "--", pattern]
        return subprocess.run(command, cwd=Path(__file__).parents[3], check=True, capture_output=True).stdout

    kinds = [file.read_bytes(), *map(released, ("docs/*.md", "peer/*.ts", "python/*.py"))]
    text = torch.tensor([list(each[:length]) for each in kinds]).clamp_max(127).view(len(kinds), -1, 20, 1000)
    validation = text[:, :, 0].flatten().unfold(0, models.CONTEXT + 1, models.CONTEXT)
    shards = [each.unfold(0, models.CONTEXT + 1, 1) for each in text[:, :, 1:].flatten().chunk(peers)]
    return Workload(shards, validation, lambda: models.Gpt(128), adamw, batch=8)
