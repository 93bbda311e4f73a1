from typing import Any

import torch
from settings import BLOCKS, CONTEXT, HEADS, LEARNING_RATE, VOCABULARY, WIDTH
from torch import Tensor, nn

import murmuration


class Block(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.norm1, self.qkv, self.out = nn.LayerNorm(WIDTH), nn.Linear(WIDTH, 3 * WIDTH), nn.Linear(WIDTH, WIDTH)
        self.norm2, self.up, self.down = nn.LayerNorm(WIDTH), nn.Linear(WIDTH, 4 * WIDTH), nn.Linear(4 * WIDTH, WIDTH)

    def forward(self, x: Tensor) -> Tensor:
        q, k, v = self.qkv(self.norm1(x)).view(len(x), CONTEXT, 3, HEADS, -1).permute(2, 0, 3, 1, 4)
        x = x + self.out(nn.functional.scaled_dot_product_attention(q, k, v, is_causal=True).transpose(1, 2).flatten(2))
        return x + self.down(self.up(self.norm2(x)).relu())


class Gpt(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.tokens, self.positions = nn.Embedding(VOCABULARY, WIDTH), nn.Embedding(CONTEXT, WIDTH)
        self.blocks = nn.Sequential(*(Block() for _ in range(BLOCKS)))
        self.norm, self.head = nn.LayerNorm(WIDTH), nn.Linear(WIDTH, VOCABULARY)

    def forward(self, rows: Tensor) -> Tensor:
        logits = self.head(self.norm(self.blocks(self.tokens(rows[:, :-1]) + self.positions.weight)))
        return nn.functional.cross_entropy(logits.flatten(0, 1), rows[:, 1:].flatten().long())


class Learner:
    def __init__(self, seed: int) -> None:
        torch.set_num_threads(1)
        torch.manual_seed(seed)
        self._model = Gpt()
        self._optimizer = torch.optim.Adam(self._model.parameters(), LEARNING_RATE, fused=True)
        self.swarm = murmuration.join(self._model, self._optimizer)

    def step(self, rows: Any) -> None:
        self._model(torch.tensor(rows)).backward()
        self._optimizer.step()
        self._optimizer.zero_grad()

    def loss(self, rows: Any) -> float:
        return self._model(torch.tensor(rows)).item()

    def weights(self) -> list[Any]:
        return [each.data for each in self._model.parameters()]
