"""Pooled scores and the best model in a PyTorch loop. test_keep_best.py has the other clients."""

import copy
import math

import pytest
import schedulefree
import torch
from torch import nn
from torch.nn.utils import prune
from torch.optim.swa_utils import AveragedModel

import murmuration
from support import assert_agree, assert_same_bits, in_threads, mlp, places, sgd, state_of, streamed, train
from test_sharded import site

INPUTS = torch.randn(100, 8, generator=torch.Generator().manual_seed(0))


@torch.no_grad()
def validation_loss(model, inputs):
    """Its targets are half of those of training, so a model passes its best point and then overfits."""
    loss = nn.functional.mse_loss(model.eval()(inputs), (inputs[:, :1] - inputs[:, 1:2]) / 2)
    model.train()
    return loss


@streamed
def test_pooled_scores_are_those_of_the_union_and_the_best_model_wins():
    def loop(place, model, inputs):
        optimizer, history, seen = sgd(model, 0.008), [], []

        def score():
            seen.append(state_of(model))
            return {"loss": validation_loss(model, inputs)}

        with murmuration.join(model, optimizer, keep_best="loss", **place) as swarm:
            for _ in range(8):
                train(model, optimizer, 20 + swarm.shard, swarm.shard)
                replica = state_of(model)
                history.append(swarm.evaluate(score, weight=len(inputs)))
                assert_same_bits(state_of(model), replica)
        return swarm.finish(), history, seen

    *models, reference = (nn.Sequential(nn.BatchNorm1d(8), mlp()) for _ in range(4))
    summaries, histories, seen = zip(*in_threads(loop, places(3), models, INPUTS.split([13, 87, 0])))
    assert_agree(summaries)
    assert histories[0] == histories[1] == histories[2]
    for scores, state in zip(histories[0], seen[0], strict=True):
        reference.load_state_dict(state)
        assert scores["loss"] == pytest.approx(validation_loss(reference, INPUTS).item(), abs=1e-5)
        assert (scores.shards, scores.weight) == ([0, 1], 100)
    best = min(range(8), key=lambda index: histories[0][index]["loss"])
    assert best < 7
    for model in models:
        assert_same_bits(state_of(model), seen[0][best])


def test_an_exception_or_a_nan_on_one_peer_loses_nothing():
    def loop(place, model):
        optimizer = sgd(model)
        with murmuration.join(model, optimizer, **place) as swarm:
            for error, function in [(ZeroDivisionError, lambda: 1 / 0), (TypeError, lambda: 0.5)]:
                train(model, optimizer, 5, swarm.shard)
                if swarm.shard == 0:
                    with pytest.raises(error):
                        swarm.evaluate(function)
                else:
                    assert swarm.evaluate(lambda: {"loss": 2}).shards == [1]
            assert swarm.evaluate(lambda: {"loss": [math.nan, 2][swarm.shard]}) == {"loss": 2}
        return swarm.finish()

    summaries = in_threads(loop, places(2), [mlp(), mlp()])
    assert_agree(summaries)
    assert [each["steps"] for each in summaries] == [10, 10]


@pytest.mark.parametrize("broadcast_buffers", [True, False])
def test_the_best_model_has_every_tensor_that_was_scored(broadcast_buffers):
    def loop(place, student):
        frozen = {name: copy.deepcopy(student).requires_grad_(False) for name in ("teacher", "late")}
        model, optimizer, seen = nn.ModuleDict({"student": student, **frozen}), sgd(student), []
        average = AveragedModel(student)
        everything = nn.ModuleList([model, average])
        prune.identity(model.teacher[1][0], "bias")

        def score():
            seen.append(state_of(everything))
            return {"loss": abs(len(seen) - 2)}

        options = {"ema": average, "keep_best": "loss", "broadcast_buffers": broadcast_buffers}
        with murmuration.join(model, optimizer, **options, **place) as swarm:
            for epoch in range(4):
                train(student, optimizer, 10, swarm.shard)
                average.update_parameters(student)
                model.teacher[1][0].bias_mask[epoch] = 0
                for name in frozen if epoch > 1 else ["teacher"]:
                    model[name][1][0].weight.lerp_(student[1][0].weight.data, 0.5)
                before = state_of(everything)
                swarm.evaluate(score)
                assert_same_bits(state_of(everything), before)
        assert_same_bits(state_of(everything), seen[1])
        return swarm.finish(), dict(everything.named_parameters())

    students = [nn.Sequential(nn.BatchNorm1d(8), mlp()) for _ in range(2)]
    summaries, parameters = zip(*in_threads(loop, places(2), students))
    assert_agree(summaries)
    assert_same_bits(*parameters)
    assert torch.equal(*(each[0].running_mean for each in students)) == broadcast_buffers


def test_keep_best_refuses_an_unknown_direction_and_a_schedule_free_optimizer():
    model = mlp()
    with pytest.raises(murmuration.MurmurationError, match="greater_is_better: is needed"):
        murmuration.join(model, keep_best="distance")
    with pytest.raises(murmuration.MurmurationError, match="keep_best: a schedule-free"):
        murmuration.join(model, schedulefree.AdamWScheduleFree(model.parameters()), keep_best="loss")


def overfit(wrapper, place):
    from torch.distributed.fsdp import fully_shard

    model = {"ddp": nn.parallel.DistributedDataParallel, "fsdp": fully_shard}[wrapper](mlp())
    optimizer, losses = sgd(model, 0.02), []
    with murmuration.join(model, optimizer, keep_best="loss", **place) as swarm:
        for _ in range(10):
            train(model, optimizer, 10, swarm.shard)
            losses.append(swarm.evaluate(lambda: {"loss": validation_loss(model, INPUTS)})["loss"])
    return losses, validation_loss(model, INPUTS).item()


def test_all_ranks_of_a_site_get_the_scores_and_the_best_model(tmp_path):
    first, second = places(2)
    with site(2, tmp_path, overfit, "ddp", first) as replicated, site(2, tmp_path, overfit, "fsdp", second) as sharded:
        (losses, final), *others = *replicated(), *sharded()
    assert others == [(losses, final)] * 3
    assert final == min(losses) < losses[-1]
