import fcntl
import functools
import itertools

import mlx.core as mx
import numpy as np
from mlx import nn, optimizers
from mlx.utils import tree_flatten, tree_map

import murmuration.mlx

from . import task


def build():
    linears = [nn.Linear(*pair) for pair in itertools.pairwise(task.WIDTHS)]
    return nn.Sequential(linears[0], nn.Tanh(), linears[1], nn.Tanh(), linears[2])


def without_list_name(name, _):
    return name.removeprefix("layers.")


def train(options, plan):
    model, ema, inputs, targets = build(), build(), mx.array(task.INPUTS), mx.array(task.TARGETS)
    ema.update(model.parameters())
    optimizer = optimizers.SGD(task.LEARNING_RATE, task.MOMENTUM)
    optimizer.init(model.trainable_parameters())
    state = [model.state, optimizer.state]

    @functools.partial(mx.compile, inputs=state, outputs=state)
    def train_step(batch, scale):
        loss, gradients = nn.value_and_grad(
            model, lambda: scale * nn.losses.mse_loss(model(inputs[batch]), targets[batch])
        )()
        optimizer.update(model, gradients)
        return loss

    swarm = murmuration.mlx.join(
        model, optimizer, scheduler=plan.learning_rate, ema=ema, layout=without_list_name, **options
    )
    first_step, seen = swarm.steps, []
    for step, batch in enumerate(task.epochs(swarm.split(range(task.SAMPLES)))):
        loss = train_step(mx.array(batch), mx.array(plan.scale(step)))
        if step < 2:
            # A kernel takes seconds to compile, so the peers take turns, and the second finds it in MLX's cache.
            with open(plan.folder / "compiler.lock", "w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                mx.eval(loss, state)
        swarm.step()
        ema.update(tree_map(lambda old, new: new + task.EMA_DECAY * (old - new), ema.parameters(), model.parameters()))
        mx.eval(ema.parameters(), state)
        swarm.log(loss=loss)
        seen += list(batch)
        if swarm.progress >= plan.steps:
            break
    return task.result(
        swarm,
        swarm.finish(),
        first_step=first_step,
        seen=seen,
        weights=[each for _, each in tree_flatten(model.parameters())],
        ema=[each for _, each in tree_flatten(ema.parameters())],
        loss=nn.losses.mse_loss(model(inputs), targets) / targets.var(),
        learning_rate=optimizer.learning_rate,
    )


def train_and_reload(options, path):
    model, loaded = (nn.Sequential(nn.BatchNorm(task.WIDTHS[0]), nn.Linear(task.WIDTHS[0], 3)) for _ in range(2))
    optimizer = optimizers.SGD(task.LEARNING_RATE)
    with murmuration.mlx.join(model, optimizer, layout=without_list_name, **options) as swarm:
        for batch in mx.array(task.site_batches(swarm.shard)):
            optimizer.update(model, nn.value_and_grad(model, lambda x: model(x).square().mean())(batch)[1])
            swarm.step()
    swarm.save(path)
    murmuration.mlx.load(loaded, path, layout=without_list_name)
    return swarm.finish(), [np.array(each.eval()(mx.array(task.INPUTS))) for each in (model, loaded)]
