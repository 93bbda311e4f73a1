"""Small models that train in seconds on one core. Each maps a batch of rows to their mean loss."""

import math

import torch
from torch import Tensor, nn
from torch.nn import functional

CONTEXT = 32
ENCODER = "sentence-transformers/all-MiniLM-L6-v2"
DIGIT_PIXELS = 14 * 14


class Attention(nn.Module):
    """A transformer block."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.norm1, self.norm2 = nn.LayerNorm(width), nn.LayerNorm(width)
        self.qkv, self.out = nn.Linear(width, 3 * width, bias=False), nn.Linear(width, width, bias=False)
        self.up, self.down = nn.Linear(width, 4 * width, bias=False), nn.Linear(4 * width, width, bias=False)

    def forward(self, x: Tensor) -> Tensor:
        q, k, v = self.qkv(self.norm1(x)).unflatten(-1, (3, 4, -1)).permute(2, 0, 3, 1, 4)
        x = x + self.out(functional.scaled_dot_product_attention(q, k, v, is_causal=True).transpose(1, 2).flatten(2))
        return x + self.down(functional.gelu(self.up(self.norm2(x))))


class Gpt(nn.Module):
    def __init__(self, symbols: int, width: int = 96) -> None:
        super().__init__()
        self.tokens, self.positions = nn.Embedding(symbols, width), nn.Embedding(CONTEXT, width)
        self.blocks, self.norm = nn.Sequential(Attention(width), Attention(width)), nn.LayerNorm(width)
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


class Recommender(nn.Module):
    """Matrix factorization. A row holds a user, an item and a rating."""

    def __init__(self, ids: int, width: int = 16) -> None:
        super().__init__()
        self.users, self.items = nn.Embedding(ids, width, sparse=True), nn.Embedding(ids, width, sparse=True)
        for parameter in self.parameters():
            nn.init.normal_(parameter, std=0.1)

    def forward(self, rows: Tensor) -> Tensor:
        ratings = (self.users(rows[:, 0].long()) * self.items(rows[:, 1].long())).sum(1)
        return functional.mse_loss(ratings, rows[:, 2])


class MaskedLanguageModel(nn.Module):
    """The first layer of a pretrained encoder, which predicts every fourth token of a row.

    Args:
        vocabulary: The tokens whose embeddings are kept, beginning with the mask. Rows hold indices into it.
        lora_rank: Trains adapters of this rank instead of all weights.
    """

    def __init__(self, vocabulary: Tensor, lora_rank: int | None) -> None:
        # This and peft take seconds to import.
        import transformers

        super().__init__()
        sizes = {"num_hidden_layers": 1, "hidden_dropout_prob": 0, "attention_probs_dropout_prob": 0}
        encoder = transformers.BertModel.from_pretrained(ENCODER, add_pooling_layer=False, **sizes)
        embeddings = encoder.embeddings
        embeddings.word_embeddings = nn.Embedding.from_pretrained(embeddings.word_embeddings.weight[vocabulary], False)
        if lora_rank is not None:
            import peft

            adapters = peft.LoraConfig(r=lora_rank, lora_alpha=lora_rank, target_modules="all-linear")
            encoder = peft.inject_adapter_in_model(adapters, encoder)
        self.encoder = encoder

    def forward(self, rows: Tensor) -> Tensor:
        is_masked = torch.arange(rows.shape[1]) % 4 == 2
        states = self.encoder(rows.masked_fill(is_masked, 0)).last_hidden_state[:, is_masked]
        logits = states @ self.encoder.embeddings.word_embeddings.weight.T
        return functional.cross_entropy(logits.flatten(0, 1), rows[:, is_masked].flatten())


class Diffusion(nn.Module):
    """Predicts the velocity of a noisy digit. A row holds an image, its noise and a time between 0 and 1."""

    def __init__(self, width: int = 192) -> None:
        super().__init__()
        self.image, self.time = nn.Linear(DIGIT_PIXELS, width), nn.Linear(16, width)
        self.blocks = nn.ModuleList(
            nn.Sequential(nn.LayerNorm(width), nn.Linear(width, width), nn.SiLU(), nn.Linear(width, width))
            for _ in range(2)
        )
        self.out = nn.Linear(width, DIGIT_PIXELS)

    def forward(self, rows: Tensor) -> Tensor:
        image, noise, time = rows.split([DIGIT_PIXELS, DIGIT_PIXELS, 1], 1)
        signal_level, noise_level = torch.cos(math.pi / 2 * time), torch.sin(math.pi / 2 * time)
        x = self.image(signal_level * image + noise_level * noise)
        x = x + self.time(torch.cos(math.pi * time * torch.arange(16)))
        for block in self.blocks:
            x = x + block(x)
        return functional.mse_loss(self.out(x), signal_level * noise - noise_level * image)


class Classifier(nn.Sequential):
    """A row holds a label and an image."""

    def __init__(self, width: int = 384) -> None:
        hidden = (nn.Linear(DIGIT_PIXELS, width), nn.ReLU(), nn.Linear(width, width), nn.ReLU())
        super().__init__(*hidden, nn.Linear(width, 10))

    def logits(self, rows: Tensor) -> Tensor:
        return super().forward(rows[:, 1:])

    def forward(self, rows: Tensor) -> Tensor:
        return functional.cross_entropy(self.logits(rows), rows[:, 0].long())
