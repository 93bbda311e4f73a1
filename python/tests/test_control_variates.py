"""How the clients apply control variates. The tests of the sidecar cover when they do."""

import contextlib
import os
import time

import numpy as np
import pytest
import torch
from torch import nn

import murmuration
from murmuration._torch import gradient_hook
from murmuration._torch.control_variates import ControlVariates
from murmuration._torch.gradient_hook import GradientHook
from support import assert_agree, in_process, places, wait_until
from test_gpu import on_gpu
from test_privacy import private

SHAPE = (384, 352)


@contextlib.contextmanager
def correcting_by_one(weight):
    """Yields a function that returns the mean gradient, as the other peers would get it."""
    variates, rank = ControlVariates([weight]), min(weight.shape)
    variates.factorize([rank])
    variates.set_correction([1], bytearray(np.ones(sum(weight.shape), np.float32).tobytes()))

    def announced():
        vectors = torch.frombuffer(variates.factorize([rank]), dtype=torch.float32).view(rank, -1)
        return vectors[:, : len(weight)].T @ vectors[:, len(weight) :]

    hook = GradientHook(variates)
    try:
        yield announced
    finally:
        hook.remove()


class Subclass(torch.optim.SGD):
    def step(self, closure=None):
        return super().step(closure)


@pytest.mark.parametrize("way", ["clipping", "scaler", "fused scaler", "closure", "subclass"])
def test_an_accumulated_gradient_is_recorded_and_corrected_once_with(way):
    weight = nn.Parameter(torch.zeros(3, 2))
    optimizer = (Subclass if way == "subclass" else torch.optim.SGD)([weight], 1.0, fused=way == "fused scaler")
    scaler, expected = torch.amp.GradScaler("cpu", enabled="scaler" in way), 0.5 if way == "clipping" else 2.0

    def backward():
        for _ in range(2):
            scaler.scale(weight.sum()).backward()
        if way == "clipping":
            nn.utils.clip_grad_value_(weight, 0.5)

    with correcting_by_one(weight) as announced:
        if way == "closure":
            optimizer.step(closure=backward)
        else:
            backward()
            scaler.step(optimizer)
        torch.testing.assert_close(announced(), torch.full((3, 2), expected))
    torch.testing.assert_close(weight.data, torch.full((3, 2), -1 - expected))


@pytest.mark.parametrize("bad_step", [0, 2])
def test_a_step_that_overflows_is_not_recorded(bad_step):
    weight = nn.Parameter(torch.zeros(3, 2))
    optimizer, scaler = torch.optim.AdamW([weight], fused=True), torch.amp.GradScaler("cpu")
    with correcting_by_one(weight) as announced:
        for step in range(4):
            optimizer.zero_grad()
            scaler.scale((weight * torch.tensor([1e38, 1e9] if step == bad_step else 1)).sum()).backward()
            scaler.step(optimizer)
            scaler.update()
            gradient_hook._hooks[-1].after_step()
        torch.testing.assert_close(announced(), torch.ones(3, 2))


def test_a_masked_gradient_stays_zero():
    weight = nn.Parameter(torch.zeros(2, 2))
    with correcting_by_one(weight):
        weight.grad = torch.eye(2)
        torch.optim.SGD([weight], 1.0).step()
    assert weight.tolist() == [[-2, 0], [0, -2]]


def correct_on_gpu(gpu):
    torch.manual_seed(0)
    gradients = [torch.randn(64, 4) @ torch.randn(4, 48), torch.ones(64, 48), torch.randn(9)]
    parameters, ranks = [nn.Parameter(each.to("sim:1")) for each in gradients], [4, 4, 1]
    for parameter, gradient in zip(parameters, gradients):
        parameter.grad = gradient.to("sim:1")
    variates, found_inf = ControlVariates(parameters), torch.zeros(()).to("sim:1")
    gpu.counts.clear()
    variates.factorize(ranks)
    variates.correct(parameters, None, found_inf)
    factors = variates.factorize(ranks)
    wait_until(variates.has_factors)
    variates.set_correction(ranks, factors)
    variates.correct(parameters)
    waits = gpu.counts["reads"] + gpu.counts["blocking_copies"]
    for parameter, gradient in zip(parameters, gradients):
        torch.testing.assert_close(parameter.grad.cpu(), 2 * gradient, atol=1e-3, rtol=0)
    return waits, gpu.races, gpu.contexts


def test_no_step_waits_for_the_gpu():
    assert on_gpu(correct_on_gpu) == (0, [], {1})


@pytest.mark.filterwarnings("ignore")
def test_under_opacus_only_the_noised_gradient_is_announced():
    model, optimizer = private()
    weight = next(model.parameters())
    with murmuration.join(model, optimizer) as swarm, correcting_by_one(weight) as announced:
        swarm._counter.is_manual = True
        before = weight.data.clone()
        (1000 * model(torch.randn(10, 20))).sum().backward()
        optimizer.step()
        torch.testing.assert_close(announced(), (before - weight.data) / 0.1 - 1, atol=1e-4, rtol=0)
        assert 0.09 < announced().std() < 0.12


def pytorch_loop(place):
    model = nn.ParameterDict({"w": torch.zeros(SHAPE)})
    optimizer = torch.optim.SGD(model.parameters(), 0.01)

    def step(minimum):
        model.w.grad = model.w.data - torch.tensor(minimum)
        optimizer.step()
        return model.w.grad.numpy()

    return murmuration.join(model, optimizer, **place), step


def lbfgs_loop(place):
    model = nn.ParameterDict({"w": torch.zeros(SHAPE)})
    optimizer = torch.optim.LBFGS(model.parameters(), 0.01, max_iter=1, history_size=1)

    def step(minimum):
        model.w.grad = model.w.data - torch.tensor(minimum)
        optimizer.step(lambda: model.w.grad.square().sum() / 2)
        return model.w.grad.numpy()

    return murmuration.join(model, optimizer, **place), step


def manual_loop(place):
    model = nn.ParameterDict({"w": torch.zeros(SHAPE)})
    swarm = murmuration.join(model, **place)

    def step(minimum):
        model.w.data -= 0.01 * (gradient := model.w.data - torch.tensor(minimum))
        swarm.step()
        return gradient.numpy()

    return swarm, step


def jax_loop(place, corrects=True):
    transposed = {"w": np.zeros(SHAPE[::-1], np.float32)}
    swarm = murmuration.jax.join(transposed, optimizer="linear", layout=lambda name, _: (name, (1, 0)), **place)

    def step(minimum):
        gradients = {"w": swarm.params["w"] - minimum.T}
        gradients = swarm.correct(gradients) if corrects else gradients
        swarm.step({"w": swarm.params["w"] - 0.01 * gradients["w"]})
        return gradients["w"]

    return swarm, step


def uncorrected_loop(place):
    return jax_loop(place, corrects=False)


def mlx_loop(place):
    import mlx.core as mx
    from mlx import nn, optimizers

    model, optimizer = nn.Module(), optimizers.SGD(0.01)
    model.w = mx.zeros(SHAPE)
    swarm = murmuration.mlx.join(model, optimizer, **place)

    def step(minimum):
        optimizer.update(model, gradients := swarm.correct({"w": model.w - mx.array(minimum)}))
        swarm.step()
        return np.array(gradients["w"])

    return swarm, step


def pull_apart(send, place, loop):
    """The two peers have opposite minima, so their mean gradient vanishes halfway, where their own do not."""
    swarm, step = loop({**place, "max_steps": 300})
    random, norms = np.random.default_rng(0), []
    minimum = (swarm.shard - 0.5) * np.outer(*(random.uniform(-1, 1, side) for side in SHAPE)).astype(np.float32)
    while not swarm.done:
        norms.append(np.linalg.norm(step(minimum)) / np.linalg.norm(minimum))
        time.sleep(0.02)
    send((swarm.finish(), np.median(norms[-60:])))


@pytest.mark.frameworks
@pytest.mark.parametrize("other", [jax_loop, mlx_loop])
def test_peers_with_opposite_data_follow_their_mean_gradient(other):
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(in_process(pull_apart, *each)) for each in zip(places(2), [pytorch_loop, other])]
        summaries, norms = zip(*(receive() for _, receive in peers))
    assert_agree(summaries)
    assert max(norms) <= 0.5
    assert "GRADIENTS_UNCORRECTED" not in summaries[1]["warnings"]


def test_pytorch_loops_that_cannot_be_corrected_warn():
    with contextlib.ExitStack() as stack:
        loops = zip(places(2), [lbfgs_loop, manual_loop])
        peers = [stack.enter_context(in_process(pull_apart, *each)) for each in loops]
        assert all("GRADIENTS_UNCORRECTED" in receive()[0]["warnings"] for _, receive in peers)


def pull_apart_in_keras(send, place, backend, bypasses=False):
    os.environ["KERAS_BACKEND"] = backend
    import keras

    class Bypassing(keras.optimizers.SGD):
        def apply(self, grads, trainable_variables):
            self._backend_update_step(grads, trainable_variables, self.learning_rate)

    random = np.random.default_rng(0)
    minimum = (place.get("shard", 0) - 0.5) * np.outer(*(random.uniform(-1, 1, side) for side in SHAPE))
    model = keras.Sequential([keras.Input([SHAPE[0]], dtype="int32"), keras.layers.Embedding(*SHAPE, "zeros")])
    # With hardly any momentum, the optimizer's state is the step that it has taken.
    sgd, norms = (Bypassing if bypasses else keras.optimizers.SGD)(0.01, momentum=1e-6), []
    model.compile(keras.optimizers.LossScaleOptimizer(sgd), lambda y, output: keras.ops.sum((output - y) ** 2) / 2)

    # While a compiled step is alive, if only as garbage, JAX may reuse its trace.
    compiled = set()

    def record(*_):
        compiled.add(model.train_function)
        norms.append(np.linalg.norm(sgd.momentums[0].numpy()) / np.linalg.norm(0.01 * minimum))
        time.sleep(0.02)

    callback = murmuration.keras.SwarmCallback(split=False, max_steps=300, layout=lambda *_: "w", **place)
    callbacks = [callback, keras.callbacks.LambdaCallback(on_epoch_end=record)]
    model.fit(np.arange(SHAPE[0])[None], minimum[None], epochs=600, verbose=0, callbacks=callbacks)
    send((callback.summary, np.median(norms[-60:]), "_backend_apply_gradients" in vars(sgd)))


@pytest.mark.frameworks
def test_keras_corrects_its_gradients_on_both_backends_under_a_loss_scale():
    with contextlib.ExitStack() as stack:
        peers = [
            stack.enter_context(in_process(pull_apart_in_keras, *each)) for each in zip(places(2), ["jax", "torch"])
        ]
        summaries, norms, hooks = zip(*(receive() for _, receive in peers))
    assert_agree(summaries)
    assert max(norms) < 0.5
    assert not any(hooks)
    assert not any("GRADIENTS_UNCORRECTED" in each["warnings"] for each in summaries)


@pytest.mark.frameworks
def test_jax_and_keras_warn_if_their_gradients_bypass_the_correction():
    first, second = places(2)
    with (
        in_process(pull_apart, first, uncorrected_loop) as (_, receive_jax),
        in_process(pull_apart_in_keras, second, "torch", True) as (_, receive_keras),
    ):
        summaries, norms = zip(receive_jax(), receive_keras()[:2])
    assert_agree(summaries)
    assert max(norms) > 0.5
    assert all("GRADIENTS_UNCORRECTED" in each["warnings"] for each in summaries)
