"""Mistakes that end a run, and the correct loops that resemble them."""

import copy
import time

import pytest
import torch
from torch.utils.data import DataLoader

import murmuration
from support import (
    TIMEOUT,
    assert_same_bits,
    in_threads,
    in_two_processes,
    mlp,
    outcome_of,
    places,
    sgd,
    state_of,
    train,
)

POINTS = torch.randn(64, 8, generator=torch.Generator().manual_seed(0))


def outcomes_of(peer):
    return in_threads(lambda place, shard: outcome_of(lambda: peer(place, shard)), places(2), range(2))


def train_on_unsplit_loader(send, place, batch_size):
    def run():
        model, loader = mlp(), DataLoader(POINTS, batch_size, shuffle=True)
        swarm = murmuration.join(model, optimizer := sgd(model), **place)
        # Only an error can end the loop over several batches in time.
        deadline = time.monotonic() + TIMEOUT
        while swarm.steps < 10 or (len(loader) > 1 and time.monotonic() < deadline):
            for inputs in loader:
                optimizer.zero_grad()
                model(inputs).square().mean().backward()
                optimizer.step()
        return swarm.finish()

    send(outcome_of(run))


def test_peers_that_read_the_same_batches_fail_in_the_loop():
    assert all("trains on the same batches" in each for each in in_two_processes(train_on_unsplit_loader, 8))


def test_full_batch_training_goes_on():
    assert in_two_processes(train_on_unsplit_loader, len(POINTS)) == (["SLOWER_THAN_ONE_MACHINE"],) * 2


def test_a_loop_that_trains_a_copy_fails_and_one_with_a_rate_of_zero_does_not():
    def peer(place, shard):
        swarm = murmuration.join(model := mlp(), seed=0, **place)
        trained = copy.deepcopy(model) if shard else model
        train(trained, sgd(trained, lr=0.05 * shard), 40, shard)
        return swarm.finish()

    idle, copied = outcomes_of(peer)
    assert isinstance(idle, list)
    assert "not a copy" in copied


def test_peers_that_have_trained_without_steps_fail_and_keep_their_models():
    models, trained = [mlp(), mlp()], {}

    def peer(place, shard):
        swarm = murmuration.join(models[shard], **place)
        for each in models[shard].parameters():
            each.data += torch.randn(each.shape)
        trained[shard] = state_of(models[shard])
        return swarm.finish()

    assert all("call swarm.step()" in each for each in outcomes_of(peer))
    for shard, model in enumerate(models):
        assert_same_bits(model.state_dict(), trained[shard])


def test_peers_without_steps_may_load_one_checkpoint_in_different_precisions():
    models, checkpoint = [mlp(), mlp().bfloat16()], state_of(mlp(seed=1))

    def peer(place, shard):
        swarm = murmuration.join(models[shard], **place)
        models[shard].load_state_dict(checkpoint)
        return swarm.finish()

    assert outcomes_of(peer) == [[], []]


@pytest.mark.parametrize("step", [0, 5])
def test_another_base_model_is_refused_at_join_unless_a_checkpoint_may_have_changed_it(step):
    joined = []

    def peer(place, shard):
        model = mlp()
        model.register_buffer("qweight", torch.full((2**20 + 1,), 1 + shard, dtype=torch.int32))
        swarm = murmuration.join(model, step=step, **place)
        joined.append(shard)
        return swarm.finish()

    outcomes = outcomes_of(peer)
    if step == 0:
        assert (joined, "qweight differs" in outcomes[1]) == ([0], True)
    else:
        assert all("began with different tensors" in each for each in outcomes)
