"""In every client, a step that grows with the learning rate is no bad step."""

import numpy as np
import pytest

from support import streamed

pytestmark = [pytest.mark.own_process, streamed]

RATES = [1e-5] * 24 + [0.05] * 8
WIDTH = 64


def with_pytorch():
    import torch

    import murmuration

    model = torch.nn.Linear(WIDTH, WIDTH, bias=False)
    swarm = murmuration.join(model, optimizer := torch.optim.SGD(model.parameters(), 0))
    for optimizer.param_groups[0]["lr"] in RATES:
        model.weight.grad = torch.ones(WIDTH, WIDTH)
        optimizer.step()
    return swarm.finish()


def with_jax():
    import murmuration.jax

    swarm = murmuration.jax.join({"kernel": np.full((WIDTH, WIDTH), 0.1, np.float32)}, optimizer="linear")
    for rate in RATES:
        swarm.step({"kernel": swarm.params["kernel"] - rate}, learning_rate=rate)
    return swarm.finish()


def with_mlx():
    import mlx.core as mx
    from mlx import nn, optimizers

    import murmuration.mlx

    model = nn.Linear(WIDTH, WIDTH, bias=False)
    swarm = murmuration.mlx.join(model, optimizer := optimizers.SGD(0.0))
    for optimizer.learning_rate in RATES:
        optimizer.update(model, {"weight": mx.ones((WIDTH, WIDTH))})
        swarm.step()
    return swarm.finish()


def with_keras():
    import keras

    from murmuration.keras import SwarmCallback

    model = keras.Sequential([keras.Input((WIDTH,)), keras.layers.Dense(WIDTH, use_bias=False)])
    model.compile(keras.optimizers.SGD(), lambda _, outputs: keras.ops.sum(outputs))
    callbacks = [keras.callbacks.LearningRateScheduler(lambda epoch: RATES[8 * epoch]), callback := SwarmCallback()]
    model.fit(np.ones((8, WIDTH)), np.ones(8), batch_size=1, epochs=len(RATES) // 8, callbacks=callbacks, verbose=0)
    return callback.summary


@pytest.mark.parametrize("train", [with_pytorch, with_jax, with_mlx, with_keras])
def test_the_end_of_a_warmup_is_no_divergence(train):
    assert "UPDATE_DISCARDED" not in train()["warnings"]
