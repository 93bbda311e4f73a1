"""What is particular to JAX. test_contract.py has what all clients promise."""

import functools
import shutil
import time
import tracemalloc
import typing

import jax
import jax.numpy as jnp
import numpy as np
import optax
import pytest
import torch
from flax import nnx

import murmuration
from support import ROOT, assert_agree, in_threads, places, streamed

pytestmark = pytest.mark.own_process


class Layer(typing.NamedTuple):
    w: jax.Array
    b: jax.Array


def pull(params, target):
    return jax.tree.map(lambda each: (each + 0.2 * (target - each)).astype(each.dtype), params)


def together(loop):
    swarms = in_threads(loop, places(2))
    assert_agree([each.finish() for each in swarms])
    return swarms


def assert_equal_trees(first, second):
    assert jax.tree.all(jax.tree.map(np.array_equal, first, second))


@streamed
def test_nothing_compiles_after_the_first_step_and_arrays_keep_their_placement():
    compilations = []
    jax.monitoring.register_event_duration_secs_listener(
        lambda event, *_, **__: compilations.append(event) if "backend_compile" in event else None
    )
    mesh = jax.sharding.Mesh(np.array(jax.devices()), ("devices",))
    sharding = jax.NamedSharding(mesh, jax.P("devices"))
    train_step = jax.jit(pull, donate_argnums=0)

    def join(place, placement):
        arrays = {"kernel": jnp.zeros((512, 1024)), "bias": jnp.zeros(30_000, jnp.bfloat16)}
        params = jax.device_put(arrays, placement)
        return murmuration.jax.join(params, layout=murmuration.jax.flax_to_pytorch, **place)

    def train(swarm, steps):
        for _ in range(steps):
            swarm.step(train_step(swarm.params, 0.01))

    swarms = in_threads(join, places(2), [None, sharding])
    in_threads(train, swarms, [1, 1])
    assert compilations
    compilations.clear()
    in_threads(train, swarms, [50, 50])
    assert compilations == []
    assert_agree(in_threads(murmuration.jax.Swarm.finish, swarms))
    assert_equal_trees(*(each.params for each in swarms))
    for plain, sharded in zip(*(each.params.values() for each in swarms), strict=True):
        assert float(plain.mean()) == pytest.approx(0.01, rel=0.1)
        assert not plain.committed
        assert sharded.sharding == sharding


def test_any_pytree_keeps_its_structure_and_its_other_leaves():
    def loop(place):
        start = place.get("shard", 0)
        layers = [Layer(np.full((4, 3), start, np.float32), jnp.zeros(())), None, (jnp.zeros((0, 2)),)]
        given = {"layers": layers, "count": jnp.array(start), "key": jax.random.key(start), "act": jnp.tanh}
        with murmuration.jax.join(given, optimizer="linear", **place) as swarm:
            assert swarm.params["layers"][0].w.max() == 0 and given["layers"][0].w.max() == start
            for _ in range(40):
                swarm.step({**swarm.params, "layers": pull(swarm.params["layers"], 2 + start / 100)})
        assert jax.tree.structure(swarm.params) == jax.tree.structure(given)
        assert all(swarm.params[name] is given[name] for name in ("count", "key", "act"))
        return swarm

    first, second = together(loop)
    assert_equal_trees(first.params["layers"], second.params["layers"])
    assert np.allclose(first.params["layers"][0].b, 2, atol=0.05)


def test_an_nnx_model_with_optax_shares_its_statistics_and_keeps_frozen_layers():
    def loop(place):
        rngs = nnx.Rngs(place.get("shard", 0))
        model = nnx.Sequential(nnx.Linear(4, 8, rngs=rngs), nnx.BatchNorm(8, rngs=rngs), nnx.Linear(8, 4, rngs=rngs))
        trained = nnx.All(nnx.Param, nnx.Not(nnx.PathContains(0)))
        optimizer = nnx.Optimizer(model, optax.adam(0.03), wrt=trained)

        @nnx.jit
        def train_step(model, optimizer, x):
            loss, gradients = nnx.value_and_grad(lambda m: ((m(x) - x) ** 2).mean(), argnums=nnx.DiffState(0, trained))(
                model
            )
            optimizer.update(model, gradients)
            return loss

        roles = {"frozen": "layers.0.*"}
        with murmuration.jax.join(nnx.state(model), **roles, **place) as swarm:
            nnx.update(model, swarm.params)
            random = np.random.default_rng(swarm.shard)
            for _ in range(100):
                loss = train_step(model, optimizer, random.standard_normal((64, 4), np.float32))
                nnx.update(model, swarm.step(nnx.state(model)))
        assert loss < 0.3
        return swarm

    first, second = together(loop)
    assert_equal_trees(first.params, second.params)
    assert first.finish()["warnings"] == []


def test_a_loop_that_ignores_the_swarms_weights_is_stopped_before_it_publishes():
    def loop(place):
        params = {"w": jax.random.normal(jax.random.key(place.get("shard", 0)), (40, 40))}
        with murmuration.jax.join(params, **place) as swarm:
            if swarm.shard == 0:
                return params["w"], swarm
            with pytest.raises(murmuration.MurmurationError, match=r"go on with swarm\.params after join"):
                swarm.step({"w": 0.99 * params["w"]})

    (initial, swarm), _ = in_threads(loop, places(2))
    assert np.array_equal(swarm.params["w"], initial)


def test_untrusted_updates_are_tested_with_the_params_and_a_batch():
    def loop(place):
        calls = []

        def loss(params, batch):
            calls.append(batch)
            return jnp.mean((params["w"] - 0.003) ** 2)

        with murmuration.jax.join({"w": jnp.zeros(2000)}, untrusted=(["batch"], loss), **place) as swarm:
            while not swarm.done:
                swarm.step(pull(swarm.params, np.random.default_rng().normal(0.003, 0.001, 2000)))
                if calls and swarm.steps > 50:
                    swarm.stop()
        return swarm

    first, second = together(loop)
    assert_equal_trees(first.params, second.params)
    assert float(first.params["w"].mean()) == pytest.approx(0.003, rel=0.2)


@pytest.mark.parametrize("spec", [(), ("x",), (None, "x")])
def test_arrays_on_an_explicit_mesh_keep_their_sharding_and_leave_no_copy_on_the_host(spec):
    mesh = jax.make_mesh((2,), ("x",))
    sharding = jax.NamedSharding(mesh, jax.P(*spec))
    with jax.set_mesh(mesh):
        params = {"w": jnp.ones((8, 8), device=sharding), "base": jnp.ones((2048, 2048), device=sharding)}
        tracemalloc.start()
        with murmuration.jax.join(params, frozen="base") as swarm:
            for _ in range(3):
                swarm.step({**swarm.params, "w": 0.99 * swarm.params["w"]})
            held, _ = tracemalloc.get_traced_memory()
            tracemalloc.stop()
    assert held < params["base"].nbytes / 2
    assert swarm.params["w"].sharding.is_equivalent_to(sharding, 2)
    assert np.allclose(swarm.params["w"], 0.99**3, atol=1e-3)


@pytest.mark.parametrize("donates", [False, True])
def test_a_large_array_is_changed_in_place_only_if_the_loop_donates_it_too(donates):
    sharding = jax.NamedSharding(jax.make_mesh((2,), ("x",)), jax.P("x"))
    shrink = jax.jit(lambda each: 0.9999 * each, donate_argnums=(0,) if donates else ())
    with murmuration.jax.join({"w": jnp.ones((4096, 2050), device=sharding)}) as swarm:
        passed = swarm.params["w"]
        while passed is swarm.params["w"]:
            passed = shrink(passed)
            swarm.step({"w": passed})
        assert passed.is_deleted() == donates


def test_a_hundred_optimizer_steps_per_call_do_not_overshoot():
    converge = jax.jit(lambda w: jax.lax.fori_loop(0, 100, lambda _, each: each + 0.05 * (1.2 - each), w))

    def loop(place):
        with murmuration.jax.join({"w": jnp.ones((32, 32))}, **place) as swarm:
            for _ in range(10):
                time.sleep(0.2)
                swarm.step({"w": converge(swarm.params["w"])})
        return swarm

    assert all(np.allclose(each.params["w"], 1.2, atol=0.02) for each in together(loop))


def test_integer_buffers_are_copied_with_the_statistics_that_they_belong_to():
    def loop(place):
        state = {"count": jnp.array(2**30), "sum": jnp.zeros(())}
        with murmuration.jax.join({"w": jnp.ones(3), "state": state}, buffers="state.*", **place) as swarm:
            for _ in range(3 + 4 * swarm.shard):
                state = jax.tree.map(lambda each: each + 1, state)
                swarm.step({"w": 0.99 * swarm.params["w"], "state": state})
        return swarm

    first, second = (each.params["state"] for each in together(loop))
    assert_equal_trees(first, second)
    assert first["count"] - 2**30 == first["sum"] > 0


def test_a_compressed_replica_is_a_small_file_for_jax_and_pytorch(tmp_path):
    path, layout = tmp_path / "model.mur", murmuration.jax.flax_to_pytorch
    params = {"kernel": jax.random.normal(jax.random.key(0), (256, 128)), "bias": jnp.ones(128, jnp.bfloat16) / 3}
    with murmuration.jax.join(params, layout=layout, sparsity=0.8, bits=4, max_steps=20) as swarm:
        while not swarm.done:
            swarm.step(jax.tree.map(lambda each: 0.99 * each, swarm.params))
    swarm.save(path)
    assert path.stat().st_size < params["kernel"].nbytes / 10
    assert_equal_trees(murmuration.jax.load(params, path, layout=layout), swarm.params)
    murmuration.load(linear := torch.nn.Linear(256, 128), path)
    assert_equal_trees({"kernel": linear.weight.data.numpy().T, "bias": linear.bias.data.numpy()}, swarm.params)


def step_with(change):
    swarm = murmuration.jax.join({"w": jnp.ones(3)})
    swarm.step(change(swarm.params))


def finish_after_donating():
    swarm = murmuration.jax.join({"w": jnp.ones(3)})
    jax.jit(pull, donate_argnums=0)(swarm.params, 1.0)
    swarm.finish()


def step_inside_jit():
    swarm = murmuration.jax.join({"w": jnp.ones(3)})
    jax.jit(swarm.step)(swarm.params)


MISTAKES = {
    "v was added": functools.partial(step_with, lambda params: {**params, "v": jnp.ones(1)}),
    "w was removed": functools.partial(step_with, lambda params: {"params": params}),
    "w was resized": functools.partial(step_with, lambda _: {"w": jnp.ones(4)}),
    "w was cast to bfloat16": functools.partial(step_with, lambda _: {"w": jnp.ones(3, jnp.bfloat16)}),
    "w has been donated": finish_after_donating,
    "outside of jax.jit": step_inside_jit,
    "w is complex": lambda: murmuration.jax.join({"w": jnp.ones(3, jnp.complex64)}),
    "two arrays are named a.b": lambda: murmuration.jax.join({"a.b": jnp.ones(1), "a": {"b": jnp.ones(1)}}),
    "matches no array": lambda: murmuration.jax.join({"w": jnp.ones(3)}, frozen="head.*"),
    "no trainable parameters": lambda: murmuration.jax.join({"w": jnp.ones(3)}, frozen="*"),
    "an order of the axes": lambda: murmuration.jax.join({"w": jnp.ones(3)}, layout=lambda name, _: (name, (1, 0))),
    "unexpected keyword argument 'peer'": lambda: murmuration.jax.join({"w": jnp.ones(3)}, peer=2),
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_is_named(message):
    with pytest.raises((murmuration.MurmurationError, TypeError), match=message):
        MISTAKES[message]()


@pytest.mark.parametrize("broadcast_buffers", [True, False])
def test_a_state_folder_restores_the_buffers(broadcast_buffers, tmp_path):
    for _ in range(2):
        params = {"w": jnp.ones(3), "state": {"count": jnp.array(0), "sum": jnp.zeros((2, 3))}}
        swarm = murmuration.jax.join(params, buffers="state.*", state=tmp_path, broadcast_buffers=broadcast_buffers)
        swarm.restore(None)
        for _ in range(5):
            state = jax.tree.map(lambda each: each + 1, swarm.params["state"])
            swarm.step({"w": 0.99 * swarm.params["w"], "state": state})
        swarm.leave()
    assert swarm.params["state"]["count"] == swarm.params["state"]["sum"].min() == 10


def adam_run(folder, steps, rate=0.01, restores=True, passes=True):
    """Returns the loop's state before its first step and after its last."""
    swarm = murmuration.jax.join({"w": jnp.ones(3)}, state=folder)
    optimizer = optax.inject_hyperparams(optax.adam, "mu_dtype")(rate, mu_dtype=jnp.bfloat16)
    fresh = optimizer.init(swarm.params), jax.random.key(2**31 - 1)
    first = state = swarm.restore(fresh) if restores else fresh
    for _ in range(steps):
        updates, inner = optimizer.update(swarm.params, state[0])
        state = inner, jax.random.split(state[1])[0]
        swarm.step(optax.apply_updates(swarm.params, updates), state if passes else None)
    swarm._flush()
    swarm.leave()
    return first, state


def test_a_state_folder_restores_the_optimizer_state_at_the_scripts_rate(tmp_path):
    _, (last, last_key) = adam_run(tmp_path, 5)
    with pytest.raises(murmuration.MurmurationError, match=r"has not restored; call opt_state = swarm\.restore"):
        adam_run(tmp_path, 1, restores=False)
    with pytest.raises(murmuration.MurmurationError, match=r"call swarm\.step\(params, opt_state\)"):
        adam_run(tmp_path, 1, passes=False)
    (first, key), _ = adam_run(tmp_path, 1, rate=0.02)
    assert_equal_trees(first.inner_state, last.inner_state)
    assert first.inner_state[0].mu["w"].dtype == jnp.bfloat16
    assert key == last_key
    assert first.hyperparams["learning_rate"] == pytest.approx(0.02)


def test_the_released_optimizer_state_is_restored_and_its_counts_move_to_the_weights(tmp_path):
    adam_run(tmp_path, 8, restores=False, passes=False)
    with pytest.raises(murmuration.MurmurationError, match=r"or swarm\.restore\(None\)"):
        adam_run(tmp_path, 1, restores=False, passes=False)
    shutil.copy(ROOT / "test/released/own-loop-opt-state-1/opt_state.npz", tmp_path)
    (first, _), _ = adam_run(tmp_path, 0)
    assert first.count == first.inner_state[0].count == 8
    assert first.inner_state[0].nu["w"].tolist() == pytest.approx([0.0048] * 3, abs=1e-4)


def test_peers_refuse_rows_in_another_order():
    def loop(place, rows):
        swarm = murmuration.jax.join({"w": jnp.ones(4)}, **place)
        with pytest.raises(murmuration.MurmurationError, match="the difference is in array 1;"), swarm:
            for row in swarm.split(rows):
                swarm.step(pull(swarm.params, row))

    in_threads(loop, places(2), [np.arange(32.0), np.arange(32.0)[::-1]])
