from typing import Any

import mlx.core as mx
from mlx import nn, optimizers
from mlx.utils import tree_flatten
from settings import BLOCKS, CONTEXT, HEADS, LEARNING_RATE, VOCABULARY, WIDTH

import murmuration.mlx


class Block(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.norm1, self.qkv, self.out = nn.LayerNorm(WIDTH), nn.Linear(WIDTH, 3 * WIDTH), nn.Linear(WIDTH, WIDTH)
        self.norm2, self.up, self.down = nn.LayerNorm(WIDTH), nn.Linear(WIDTH, 4 * WIDTH), nn.Linear(4 * WIDTH, WIDTH)

    def __call__(self, x: mx.array) -> mx.array:
        q, k, v = self.qkv(self.norm1(x)).reshape(len(x), CONTEXT, 3, HEADS, -1).transpose(2, 0, 3, 1, 4)
        heads = mx.fast.scaled_dot_product_attention(q, k, v, scale=q.shape[-1] ** -0.5, mask="causal")
        x = x + self.out(heads.swapaxes(1, 2).flatten(2))
        return x + self.down(nn.relu(self.up(self.norm2(x))))


class Gpt(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.tokens, self.positions = nn.Embedding(VOCABULARY, WIDTH), nn.Embedding(CONTEXT, WIDTH)
        self.blocks = [Block() for _ in range(BLOCKS)]
        self.norm, self.head = nn.LayerNorm(WIDTH), nn.Linear(WIDTH, VOCABULARY)

    def __call__(self, rows: mx.array) -> mx.array:
        x = self.tokens(rows[:, :-1]) + self.positions.weight
        for block in self.blocks:
            x = block(x)
        return nn.losses.cross_entropy(self.head(self.norm(x)), rows[:, 1:], reduction="mean")


class Learner:
    def __init__(self, seed: int) -> None:
        mx.random.seed(seed)
        self._model, self._optimizer = Gpt(), optimizers.Adam(LEARNING_RATE, bias_correction=True)
        self.swarm = murmuration.mlx.join(self._model, self._optimizer)

    def step(self, rows: Any) -> None:
        _, gradients = nn.value_and_grad(self._model, self._model)(mx.array(rows))
        self._optimizer.update(self._model, gradients)
        self.swarm.step()

    def loss(self, rows: Any) -> float:
        return self._model(mx.array(rows)).item()

    def weights(self) -> list[Any]:
        return [each for _, each in tree_flatten(self._model.parameters())]
