import functools
from typing import Any

import jax
import optax
from flax import nnx
from settings import BLOCKS, CONTEXT, HEADS, LEARNING_RATE, VOCABULARY, WIDTH

import murmuration.jax

OPTIMIZER = optax.adam(LEARNING_RATE)


class Block(nnx.Module):
    def __init__(self, rngs: nnx.Rngs) -> None:
        linear = functools.partial(nnx.Linear, rngs=rngs)
        self.norm1, self.norm2 = (nnx.LayerNorm(WIDTH, epsilon=1e-5, rngs=rngs) for _ in range(2))
        self.qkv, self.out = linear(WIDTH, 3 * WIDTH), linear(WIDTH, WIDTH)
        self.up, self.down = linear(WIDTH, 4 * WIDTH), linear(4 * WIDTH, WIDTH)

    def __call__(self, x: jax.Array) -> jax.Array:
        q, k, v = self.qkv(self.norm1(x)).reshape(len(x), CONTEXT, 3, HEADS, -1).transpose(2, 0, 1, 3, 4)
        x = x + self.out(jax.nn.dot_product_attention(q, k, v, is_causal=True).reshape(x.shape))
        return x + self.down(nnx.relu(self.up(self.norm2(x))))


class Gpt(nnx.Module):
    def __init__(self, rngs: nnx.Rngs) -> None:
        self.tokens, self.positions = nnx.Embed(VOCABULARY, WIDTH, rngs=rngs), nnx.Embed(CONTEXT, WIDTH, rngs=rngs)
        self.blocks = nnx.List(Block(rngs) for _ in range(BLOCKS))
        self.norm, self.head = nnx.LayerNorm(WIDTH, epsilon=1e-5, rngs=rngs), nnx.Linear(WIDTH, VOCABULARY, rngs=rngs)

    def __call__(self, rows: jax.Array) -> jax.Array:
        x = self.tokens(rows[:, :-1]) + self.positions.embedding[...]
        for block in self.blocks:
            x = block(x)
        return optax.softmax_cross_entropy_with_integer_labels(self.head(self.norm(x)), rows[:, 1:]).mean()


class Learner:
    def __init__(self, seed: int) -> None:
        self._graph, params = nnx.split(Gpt(nnx.Rngs(seed)))
        self.swarm = murmuration.jax.join(params, layout=murmuration.jax.flax_to_pytorch)
        self._state = OPTIMIZER.init(self.swarm.params)
        self._train_step = jax.jit(self._update, donate_argnums=(0, 1))

    def step(self, rows: Any) -> None:
        params, self._state = self._train_step(self.swarm.params, self._state, rows)
        self.swarm.step(params)

    def loss(self, rows: Any) -> float:
        return float(nnx.merge(self._graph, self.swarm.params)(rows))

    def weights(self) -> list[Any]:
        return jax.tree.leaves(self.swarm.params)

    def _update(self, params: Any, state: Any, rows: jax.Array) -> tuple[Any, Any]:
        updates, state = OPTIMIZER.update(jax.grad(lambda each: nnx.merge(self._graph, each)(rows))(params), state)
        return optax.apply_updates(params, updates), state
