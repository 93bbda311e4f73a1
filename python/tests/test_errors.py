"""Each failure raises one clear exception."""

import os
import pickle
import signal
import sys

import pytest
import torch

import murmuration
from murmuration import MurmurationError
from murmuration._core import node
from support import ANY_PORT, mlp, sgd, train


def error_of_join(model, **options):
    with pytest.raises(MurmurationError) as raised:
        murmuration.join(model, sgd(model), **options)
    assert raised.value.__context__ is None
    return raised.value


def test_a_dead_child():
    model = mlp()
    optimizer = sgd(model)
    with (
        pytest.raises(MurmurationError, match="the peer process was killed by SIGKILL") as raised,
        murmuration.join(model, optimizer) as swarm,
    ):
        os.kill(swarm._syncs.peer.sidecar.pid, signal.SIGKILL)
        train(model, optimizer, 100)
    assert raised.value.__context__ is None
    assert pickle.loads(pickle.dumps(raised.value)).code == "PEER_FAILED"


def test_nobody_can_join_a_lone_peer():
    model = mlp()
    with murmuration.join(model, sgd(model)) as swarm:
        error = error_of_join(mlp(), listen=ANY_PORT, join=swarm.addresses)
    assert "different key" in str(error)


def test_a_differing_tensor_is_named():
    model = mlp()
    with murmuration.join(model, sgd(model), listen=ANY_PORT) as swarm:
        error = error_of_join(mlp(hidden=17), listen=ANY_PORT, join=swarm.addresses)
    assert error.code == "TENSORS_DIFFER"
    assert "0.bias" in str(error)
    assert "[17] here, but [16]" in str(error)


def test_nan_weights_at_the_start():
    model = mlp()
    model[2].weight.data[0, 3] = torch.nan
    assert "2.weight" in str(error_of_join(model))


def test_nan_weights_during_training():
    model = mlp()
    optimizer = sgd(model)
    with pytest.raises(MurmurationError, match=r"2\.bias.*NaN") as raised, murmuration.join(model, optimizer):
        model[2].bias.data.fill_(torch.nan)
        optimizer.step()
    assert raised.value.code == "TRAINING_DIVERGED"


def test_a_layer_that_is_unfrozen_after_joining():
    model = mlp()
    model[0].requires_grad_(False)
    optimizer = sgd(model)
    with pytest.raises(MurmurationError, match=r"0\.weight was frozen"), murmuration.join(model, optimizer):
        model.requires_grad_(True)
        train(model, optimizer, 1)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces the limit")
def test_the_sidecar_runs_under_a_limit_on_its_address_space(monkeypatch):
    command_of = node.command_of
    limited = ["sh", "-c", f'ulimit -v {16 * 2**20}; exec "$@"', "sh"]
    monkeypatch.setattr(node, "command_of", lambda script: [*limited, *command_of(script)])
    model = mlp(hidden=8192)
    with murmuration.join(model, optimizer := sgd(model, 1e-4)) as swarm:
        train(model, optimizer, 20)
    assert swarm.finish()["complete"]
