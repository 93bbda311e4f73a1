import functools
import secrets

import flax.linen as nn
import jax
import jax.numpy as jnp
import numpy as np
import optax

import murmuration.jax

from . import task


class Mlp(nn.Module):
    @nn.compact
    def __call__(self, x):
        self.param("ballast", nn.initializers.zeros, (task.BALLAST,))
        for index, width in enumerate(task.WIDTHS[1:]):
            x = nn.Dense(width, name=str(2 * index))(nn.tanh(x) if index > 0 else x)
        return x


OPTIMIZER = optax.trace(task.MOMENTUM)


def build():
    return Mlp().init(jax.random.key(secrets.randbits(31)), task.INPUTS)


def loss_of(params, batch):
    return jnp.mean((Mlp().apply(params, jnp.asarray(task.INPUTS)[batch]) - jnp.asarray(task.TARGETS)[batch]) ** 2)


@functools.partial(jax.jit, donate_argnums=(0, 1))
def train_step(params, state, batch, scale, learning_rate):
    loss, gradients = jax.value_and_grad(lambda each: scale * loss_of(each, batch))(params)
    updates, state = OPTIMIZER.update(gradients, state)
    return jax.tree.map(lambda each, update: each - learning_rate * update, params, updates), state, loss


average = jax.jit(functools.partial(optax.incremental_update, step_size=1 - task.EMA_DECAY), donate_argnums=1)


def train(options, plan):
    swarm = murmuration.jax.join(build(), optimizer="linear", layout=murmuration.jax.flax_to_pytorch, **options)
    params, first_step, seen = swarm.params, swarm.steps, []
    state, ema = OPTIMIZER.init(params), jax.tree.map(jnp.copy, params)
    for step, batch in enumerate(task.epochs(swarm.split(range(task.SAMPLES)))):
        params, state, loss = train_step(params, state, batch, plan.scale(step), plan.learning_rate(swarm.progress))
        params = swarm.step(params)
        ema = average(params, ema)
        swarm.log(loss=loss)
        seen += list(batch)
        if swarm.progress >= plan.steps:
            break
    swarm.ema = ema
    return task.result(
        swarm,
        swarm.finish(),
        first_step=first_step,
        seen=seen,
        weights=jax.tree.leaves(swarm.params),
        ema=jax.tree.leaves(swarm.ema),
        loss=loss_of(swarm.params, np.arange(task.SAMPLES)) / task.TARGETS.var(),
        learning_rate=plan.learning_rate(swarm.progress),
    )
