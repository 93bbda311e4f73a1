"""Peers that come late, pause, crash and return."""

import os
import signal

import pytest
import torch

import murmuration
from support import (
    ANY_PORT,
    assert_same_bits,
    events_in,
    finish_all,
    in_process,
    join_all,
    loss_of,
    mlp,
    places,
    sgd,
    streamed,
    train,
)


def test_a_late_joiner_takes_the_free_shard_and_follows_the_swarm():
    models = [mlp(0), mlp(1)]
    optimizers = [sgd(model) for model in models]
    untrained = loss_of(models[0], 0).item()
    first, leaver = join_all(models, optimizers)
    leaver.leave()
    train(models[0], optimizers[0], 128)

    model = mlp(2)
    optimizer = sgd(model)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.99)
    late = murmuration.join(model, optimizer, 2, ANY_PORT, first.addresses, scheduler=scheduler)
    assert (late.shard, late.peers) == (1, 2)
    # A joiner sees only the steps that have been published, which happens in the background.
    assert 0 < late.steps <= 128
    assert optimizer.param_groups[0]["lr"] == pytest.approx(0.05 * 0.99**late.steps)
    assert loss_of(model, 0) < untrained
    train(model, optimizer, 5, late.shard)
    assert [summary["steps"] for summary in finish_all([first, late])] == [128, 5]
    assert_same_bits(model.state_dict(), models[0].state_dict())


@streamed
def test_a_paused_peer_stalls_nobody_and_catches_up():
    models = [mlp(), mlp()]
    optimizers = [sgd(model) for model in models]
    swarms = join_all(models, optimizers)
    train(models[1], optimizers[1], 2, shard=1)
    # The second loop does nothing until the first has taken all its steps.
    train(models[0], optimizers[0], 100)
    train(models[1], optimizers[1], 2, shard=1)
    finish_all(swarms)
    assert_same_bits(models[0].state_dict(), models[1].state_dict())


def train_and_crash(send, options):
    model = mlp()
    optimizer = sgd(model)
    swarm = murmuration.join(model, optimizer, **options)
    train(model, optimizer, 20, shard=1)
    # The thread of a streamed sync may reap the process too.
    swarm._syncs.peer.sidecar._process.kill()
    swarm._syncs.peer.sidecar._process.wait()
    send("crashed")
    os.kill(os.getpid(), signal.SIGKILL)


@streamed
def test_a_killed_peer_restarts_from_its_state_folder(tmp_path):
    first_place, place = places(2)
    place["state"] = tmp_path
    model, restarted = mlp(0), mlp(1)
    optimizer, restarted_optimizer = sgd(model), sgd(restarted)
    with in_process(train_and_crash, place) as (_, receive):
        first = murmuration.join(model, optimizer, **first_place)
        receive()
    train(model, optimizer, 128)
    second = murmuration.join(restarted, restarted_optimizer, **place)
    assert second.shard == 1
    assert second.steps > 0
    train(restarted, restarted_optimizer, 5, shard=1)
    finish_all([first, second])
    assert_same_bits(model.state_dict(), restarted.state_dict())


@streamed
def test_a_peer_alone_resumes_from_its_checkpoint(tmp_path):
    model, restarted = mlp(0), mlp(1)
    optimizer = sgd(model)
    with murmuration.join(model, optimizer, state=tmp_path):
        train(model, optimizer, 10)
    with murmuration.join(restarted, sgd(restarted), state=tmp_path, max_steps=11) as swarm:
        assert swarm.steps == 10
    torch.testing.assert_close(restarted.state_dict(), model.state_dict(), rtol=0, atol=1e-3)
    assert len(events_in(tmp_path / "events.jsonl", "restored")) == 1


def test_the_first_peer_restarts_with_the_same_command_at_the_weights_of_the_swarm():
    first_place, place = places(2)
    model, restarted = mlp(0), mlp(1)
    optimizer = sgd(model)
    with in_process(train_and_crash, first_place) as (_, receive):
        survivor = murmuration.join(model, optimizer, **place)
        receive()
    # With a learning rate of 0, the survivor only keeps up with the swarm.
    train(model, sgd(model, lr=0), 128)
    first = murmuration.join(restarted, **first_place)
    assert first.steps > 20
    torch.testing.assert_close(restarted.state_dict(), model.state_dict(), rtol=0, atol=1e-3)
    finish_all([first, survivor])
