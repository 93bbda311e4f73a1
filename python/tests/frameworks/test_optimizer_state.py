"""A state folder keeps the optimizers of MLX and Keras, and the data's length."""

import shutil

import mlx.core as mx
import numpy as np
import pytest
from mlx import nn, optimizers
from mlx.utils import tree_flatten

import murmuration
from support import ROOT

pytestmark = pytest.mark.own_process

X = np.random.default_rng(0).standard_normal((32, 2), np.float32)


def mlx_run(folder, optimizer, steps, data=X):
    """Returns the model, and the optimizer's state after `join` and at the end."""
    model = nn.Sequential(nn.Linear(2, 2), nn.BatchNorm(2))
    swarm = murmuration.mlx.join(model, optimizer, state=folder)
    inputs, first = mx.array(swarm.split(data)[:]), state_of(optimizer)
    for _ in range(steps):
        optimizer.update(model, nn.value_and_grad(model, lambda: (model(inputs) - inputs).square().mean())()[1])
        swarm.step()
    swarm._flush()
    swarm.leave()
    return model, first, state_of(optimizer)


def state_of(optimizer):
    return {key: each.tolist() for key, each in tree_flatten(optimizer.state) if not key.endswith("learning_rate")}


def two_optimizers(rate):
    return optimizers.MultiOptimizer([optimizers.Adam(rate), optimizers.SGD(rate, 0.9)], [lambda _, x: x.ndim > 1])


def test_mlx_resumes_the_same_optimizer_at_the_scripts_rate(tmp_path):
    _, _, last = mlx_run(tmp_path, two_optimizers(0.01), 5)
    optimizer = two_optimizers(0.02)
    assert mlx_run(tmp_path, optimizer, 1)[1] == last
    assert optimizer.learning_rate.item() == pytest.approx(0.02)
    assert mlx_run(tmp_path, optimizers.Lion(0.01), 1)[2]["step"] == 1
    with pytest.raises(murmuration.MurmurationError, match="it had 32 samples, and this data has 30"):
        mlx_run(tmp_path, optimizers.Lion(0.01), 1, X[:30])


def test_the_released_file_is_restored_and_its_count_moves_to_the_weights(tmp_path):
    mlx_run(tmp_path, optimizers.SGD(0.01), 8)
    shutil.copy(ROOT / "test/released/own-loop-buffers-1/buffers.npz", tmp_path)
    model, first, _ = mlx_run(tmp_path, optimizers.Adam(0.01), 0)
    assert first["step"] == 8
    assert first["layers.1.weight.m"] == pytest.approx([0.3977, 0.7022], abs=1e-4)
    assert model.layers[1].running_var.tolist() == pytest.approx([0.6143, 0.7117], abs=1e-4)


def test_mlx_resumes_its_moving_average(tmp_path):
    averages = []
    for _ in range(2):
        model, ema = nn.Linear(2, 2), nn.Linear(2, 2)
        swarm = murmuration.mlx.join(model, optimizers.SGD(0.01), ema=ema, state=tmp_path)
        averages.append(ema.weight.tolist())
        model.weight, ema.weight = model.weight * 0.99, mx.ones((2, 2))
        swarm.step()
        swarm.leave()
    assert averages[1] == [[1, 1], [1, 1]]


def keras_fit(folder, epochs, rate, interrupts=False, data=X, kind="Adam"):
    """Returns the optimizer's variables before the first step and after the last."""
    import keras

    model = keras.Sequential([keras.Input([2]), keras.layers.Dense(2), keras.layers.BatchNormalization()])
    model.compile(keras.optimizers.LossScaleOptimizer(getattr(keras.optimizers, kind)(rate)), "mse")
    callback, states = murmuration.keras.SwarmCallback(state=folder), []

    def record(*_, **__):
        variables = recorder.model.optimizer.variables
        states.append([each.numpy().tolist() for each in variables if each.name != "learning_rate"])

    def exit_after_a_step(step):
        def run(*arguments):
            result = step(*arguments)
            if callback.swarm.steps == 6:
                raise SystemExit(0)
            return result

        return run

    if interrupts:
        model.make_train_function()
        model.train_function = exit_after_a_step(model.train_function)
    recorder = keras.callbacks.LambdaCallback(on_train_batch_begin=record, on_train_end=record)
    try:
        model.fit(data, data, batch_size=8, epochs=epochs, verbose=0, callbacks=[callback, recorder])
    finally:
        if interrupts:
            callback.swarm.leave()
    assert float(model.optimizer.learning_rate) == pytest.approx(rate)
    return states[0], states[-1]


def test_keras_resumes_its_optimizer_at_the_scripts_rate(tmp_path):
    _, last = keras_fit(tmp_path, 1, 0.01)
    assert keras_fit(tmp_path, 2, 0.02)[0] == last
    with pytest.raises(murmuration.MurmurationError, match="it had 32 samples, and this data has 30"):
        keras_fit(tmp_path, 3, 0.02, data=X[:30])


def test_keras_resumes_a_schedule_free_optimizer(tmp_path):
    _, last = keras_fit(tmp_path, 1, 0.01, kind="ScheduleFreeAdamW")
    first, _ = keras_fit(tmp_path, 2, 0.01, kind="ScheduleFreeAdamW")
    for restored, saved in zip(first, last, strict=True):
        np.testing.assert_allclose(restored, saved, atol=1e-3)


def test_keras_may_exit_in_a_step_that_has_donated_its_arrays(tmp_path):
    with pytest.raises(SystemExit):
        keras_fit(tmp_path, 2, 0.01, interrupts=True)
    assert (tmp_path / "buffers.npz").exists()
