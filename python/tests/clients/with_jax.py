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
    state, ema = swarm.restore((OPTIMIZER.init(params), jax.tree.map(jnp.copy, params)))
    for step, batch in enumerate(task.epochs(swarm.split(range(task.SAMPLES)))):
        params, state, loss = train_step(params, state, batch, plan.scale(step), plan.learning_rate(swarm.progress))
        ema = average(params, ema)
        params = swarm.step(params, (state, ema))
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


class Normalized(nn.Module):
    @nn.compact
    def __call__(self, x, is_training=False):
        return nn.Dense(3, name="1")(nn.BatchNorm(not is_training, name="0")(x))


@jax.jit
def normalized_step(variables, batch):
    def loss_and_statistics(params):
        outputs, statistics = Normalized().apply({**variables, "params": params}, batch, True, mutable="batch_stats")
        return jnp.mean(outputs**2), statistics

    gradients, statistics = jax.grad(loss_and_statistics, has_aux=True)(variables["params"])
    return {"params": optax.tree.add_scale(variables["params"], -task.LEARNING_RATE, gradients), **statistics}


def train_and_reload(options, path):
    initial, layout = Normalized().init(jax.random.key(options["shard"]), task.INPUTS), murmuration.jax.flax_to_pytorch
    with murmuration.jax.join(initial, optimizer="linear", layout=layout, **options) as swarm:
        for batch in task.site_batches(swarm.shard):
            swarm.step(normalized_step(swarm.params, batch))
    swarm.save(path)
    loaded = murmuration.jax.load(initial, path, layout=layout)
    return swarm.finish(), [np.array(Normalized().apply(each, task.INPUTS)) for each in (swarm.params, loaded)]
