"""Buffers and frozen tensors: what is copied at the end, and what is only compared."""

import copy

import pytest
import torch
from torch import nn

from murmuration import MurmurationError, Swarm
from murmuration._torch.weights import TorchWeights
from support import assert_same_bits, finish_all, in_threads, join_all, mlp, sgd, state_of, train

PACKED = 2**20


def quantized(value=1):
    """A model whose base is packed into an integer buffer, as in GPTQ."""
    model = mlp()
    model.register_buffer("qweight", torch.full((PACKED,), value, dtype=torch.int32))
    model.register_buffer("count", torch.zeros((), dtype=torch.int64))
    return model


def test_a_quantized_base_is_not_copied(monkeypatch):
    uploaded = []
    region = TorchWeights.region
    monkeypatch.setattr(TorchWeights, "region", lambda self, names: uploaded.extend(names) or region(self, names))
    models = [quantized(), quantized()]
    swarms = join_all(models, [None, None])
    models[0].count += 7
    summaries = finish_all(swarms)
    assert "qweight" not in uploaded
    assert max(summary["bytes_sent"] for summary in summaries) < PACKED / 10
    assert models[1].count == 7


def test_a_large_integer_buffer_that_changes_is_copied_exactly():
    models = [quantized(), quantized()]
    for model in models:
        # The odd length makes chunks end in the middle of the 64-bit integers that follow it.
        model.register_buffer("odd", torch.ones(3))
        model.register_buffer("wide", torch.zeros(700, 800, dtype=torch.int64).t())
    swarms = join_all(models, [None, None])
    for model in models:
        model.qweight.random_(-(2**31), 2**31 - 1)
        model.wide.random_(-(2**62), 2**62)
    expected = state_of(models[0])
    finish_all(swarms)
    assert_same_bits(models[1].state_dict(), expected)


def test_a_frozen_moving_average_ends_equal():
    models = [mlp(), mlp()]
    averages = [copy.deepcopy(model).requires_grad_(False) for model in models]
    optimizers = [sgd(model) for model in models]
    swarms = join_all([nn.ModuleList(pair) for pair in zip(models, averages, strict=True)], optimizers)
    for model, average, optimizer, swarm in zip(models, averages, optimizers, swarms, strict=True):
        for step in range(10):
            train(model, optimizer, 1, 100 * swarm.shard + step)
            for averaged, current in zip(average.parameters(), model.parameters(), strict=True):
                averaged.lerp_(current.detach(), 0.1)
    finish_all(swarms)
    assert_same_bits(averages[0].state_dict(), averages[1].state_dict())
    assert not torch.equal(averages[0][0].weight, mlp()[0].weight)


def test_all_peers_raise_for_models_that_cannot_be_made_equal():
    models = [quantized(), quantized()]
    swarms = join_all(models, [None, None])
    models[1].qweight[5] += 1
    changed = state_of(models[1])

    def finish(swarm: Swarm) -> None:
        with pytest.raises(MurmurationError, match="final models differ") as raised:
            swarm.finish()
        assert raised.value.code == "SWARM_INCOMPLETE"

    in_threads(finish, swarms)
    assert torch.equal(models[1].qweight, changed["qweight"])
