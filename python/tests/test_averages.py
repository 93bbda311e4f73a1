"""A moving average that is passed as `ema`. test_contract.py has an `AveragedModel`."""

import copy
import types

import pytest
import torch
from torch import nn

import murmuration
from support import assert_same_bits, finish_all, in_threads, mlp, places, sgd, state_of, train


def shadows_of(parameters):
    return [each.detach().clone() for each in parameters]


def test_a_shadow_copy_begins_at_the_swarms_weights_and_ends_equal():
    models = [mlp(seed) for seed in range(2)]
    for model in models:
        model[0].bias.requires_grad_(False)
    # As diffusers' `EMAModel` holds them, for all parameters or only for the trainable ones.
    emas = [
        types.SimpleNamespace(shadow_params=shadows_of(each for each in model.parameters() if each.requires_grad))
        for model in models
    ]

    def loop(model, ema, place):
        optimizer, trainable = sgd(model), [each for each in model.parameters() if each.requires_grad]
        swarm = murmuration.join(model, optimizer, ema=ema, **place)
        assert all(map(torch.equal, ema.shadow_params, trainable))
        for step in range(20):
            train(model, optimizer, 1, 20 * swarm.shard + step)
            ema.shadow_params = [old.lerp(new.data, 0.1) for old, new in zip(ema.shadow_params, trainable)]
        return swarm

    summaries = finish_all(in_threads(loop, models, emas, places(2)))
    assert all(map(torch.equal, emas[0].shadow_params, emas[1].shadow_params))
    assert not torch.equal(emas[0].shadow_params[0], models[0][0].weight)
    assert [each["warnings"] for each in summaries] == [[], []]


@pytest.mark.parametrize("broadcast_buffers", [True, False])
def test_the_statistics_of_a_model_and_its_average_are_copied_or_stay_local(broadcast_buffers):
    models = [nn.Sequential(nn.BatchNorm1d(8), mlp(seed)) for seed in range(2)]
    emas, means = [copy.deepcopy(each) for each in models], {}

    def loop(model, ema, place):
        swarm = murmuration.join(model, optimizer := sgd(model), ema=ema, broadcast_buffers=broadcast_buffers, **place)
        train(model, optimizer, 5 + swarm.shard, swarm.shard)
        ema.load_state_dict(model.state_dict())
        means[swarm.shard] = model[0].running_mean.clone()
        return swarm

    finish_all(in_threads(loop, models, emas, places(2)))
    assert_same_bits(state_of(emas[0][1]), state_of(emas[1][1]))
    assert torch.equal(emas[0][0].running_mean, emas[1][0].running_mean) == broadcast_buffers
    assert_same_bits(dict(models[0].named_parameters()), dict(models[1].named_parameters()))
    if not broadcast_buffers:
        assert all(torch.equal(model[0].running_mean, means[shard]) for shard, model in enumerate(models))
        assert [model[0].num_batches_tracked for model in models] == [5, 6]


@pytest.mark.parametrize(("ema", "message"), [(0.999, "ema must be"), ([torch.zeros(3)], "do not match the model")])
def test_anything_else_is_refused(ema, message):
    with pytest.raises((TypeError, murmuration.MurmurationError), match=message):
        murmuration.join(mlp(), ema=ema)
