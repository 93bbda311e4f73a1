"""A site whose ranks would be overwritten, split up or left waiting is refused on all of them."""

import contextlib
import ctypes
import os
import socket

import numpy as np
import pytest
import torch.distributed as dist

import murmuration
from support import FORK, assert_same_bits, free_port, in_process, mlp, processes, state_of

CLONE_NEWNET, CLONE_NEWUTS = 0x40000000, 0x04000000


def on_two_ranks(function, *arguments, context=processes):
    with contextlib.ExitStack() as stack:
        ranks = [stack.enter_context(in_process(function, rank, *arguments, context=context)) for rank in range(2)]
        return [receive() for _, receive in ranks]


def join_as_rank(send, rank, store, kind):
    dist.init_process_group("gloo", init_method=store.as_uri(), rank=rank, world_size=2)
    model = mlp(seed=rank)
    if kind == "experts":
        model[0] = mlp()[0]
    if kind == "marked slices":
        model[0].weight.tensor_model_parallel = True
    before = state_of(model)
    try:
        murmuration.join(model).finish()
        assert_same_bits(state_of(model), state_of(mlp()))
        send("joined")
    except murmuration.MurmurationError as error:
        assert_same_bits(state_of(model), before)
        send(str(error))


@pytest.mark.parametrize(
    ("kind", "outcome"), [("experts", "2.weight differs"), ("marked slices", "0.weight differs"), ("seeds", "joined")]
)
def test_ranks_that_differ_in(kind, outcome, tmp_path):
    assert all(outcome in each for each in on_two_ranks(join_as_rank, tmp_path / "store", kind))


def fork_keras_ranks(send, backend, function, argument):
    """Imports Keras once for both ranks."""
    os.environ["KERAS_BACKEND"] = backend
    import keras  # noqa: F401

    send(on_two_ranks(function, argument, context=FORK))


def fit_keras_as_rank(send, rank, store):
    import keras

    dist.init_process_group("gloo", init_method=store.as_uri(), rank=rank, world_size=2)
    model, inputs = keras.Sequential([keras.Input([2]), keras.layers.Dense(2)]), np.ones((64, 2), np.float32)
    model.compile("sgd", "mse")
    with pytest.raises(murmuration.MurmurationError) as caught:
        model.fit(inputs, inputs, verbose=0, callbacks=[murmuration.keras.SwarmCallback()])
    send(str(caught.value))


@pytest.mark.frameworks
def test_keras_refuses_a_process_group(tmp_path):
    with in_process(fork_keras_ranks, "torch", fit_keras_as_rank, tmp_path / "store") as (_, receive):
        assert all("make each process a peer" in each for each in receive())


def fit_keras_on_two_hosts(send, rank, port):
    import jax

    jax.distributed.initialize(f"127.0.0.1:{port}", 2, rank, coordinator_bind_address=f"127.0.0.1:{port}")
    import keras

    keras.utils.set_random_seed(0)
    keras.distribution.set_distribution(keras.distribution.DataParallel(auto_shard_dataset=False))
    model, inputs = keras.Sequential([keras.Input([2]), keras.layers.Dense(2)]), np.ones((64, 2), np.float32)
    model.compile("sgd", "mse")
    with pytest.raises(murmuration.MurmurationError) as caught:
        model.fit(inputs, inputs, verbose=0, callbacks=[murmuration.keras.SwarmCallback()])
    send(str(caught.value))
    jax.distributed.shutdown()


@pytest.mark.frameworks
def test_keras_refuses_jax_on_several_hosts():
    with in_process(fork_keras_ranks, "jax", fit_keras_on_two_hosts, free_port()) as (_, receive):
        assert all("make each process a peer" in each for each in receive())


def join_from_own_host(send, rank, store):
    """PyTorch's fake backend stands in for NCCL."""
    import torch.testing._internal.distributed.fake_pg  # noqa: F401

    unshare = getattr(ctypes.CDLL(None), "unshare", None)
    if unshare is None or unshare(CLONE_NEWNET | CLONE_NEWUTS) != 0:
        return send(None)
    socket.sethostname("localhost")
    os.environ.pop("GLOO_SOCKET_IFNAME", None)
    dist.init_process_group("fake", store=dist.FileStore(str(store), 2), rank=rank, world_size=2)
    with pytest.raises(murmuration.MurmurationError) as caught:
        murmuration.join(mlp())
    return send(str(caught.value))


@pytest.mark.root
def test_machines_whose_names_resolve_to_loopback_are_told_to_name_an_interface(tmp_path):
    messages = on_two_ranks(join_from_own_host, tmp_path / "store")
    if None in messages:
        pytest.skip("needs the right to create network namespaces")
    assert all("GLOO_SOCKET_IFNAME" in each for each in messages)
