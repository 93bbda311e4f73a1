"""A part of the swarm is not reported as the whole."""

import time

import pytest
import torch

import murmuration
from support import in_threads, join_all, loss_of, mlp, sgd, train


@pytest.mark.parametrize("shares_data", [False, True])
def test_finish_raises_and_keeps_the_model_if_a_site_with_its_own_data_never_trained(shares_data):
    models = [mlp(), mlp()]
    optimizers = [sgd(model) for model in models]
    swarm, site = join_all(models, optimizers)
    site.leave()
    if shares_data:
        swarm.split(list(range(10)))
    untrained = loss_of(models[0], 0).item()
    train(models[0], optimizers[0], 20)
    if shares_data:
        swarm.finish()
    else:
        with pytest.raises(murmuration.MurmurationError, match="lacks the data of shard 1") as raised:
            swarm.finish()
        assert raised.value.code == "SWARM_INCOMPLETE"
    assert loss_of(models[0], 0) < untrained


def test_a_loop_on_shared_data_catches_up_with_a_finished_peer_despite_a_skew():
    models = [torch.nn.Linear(64, 1, bias=False) for _ in range(2)]
    optimizers = [torch.optim.SGD(model.parameters(), 0.01) for model in models]
    swarms = join_all(models, optimizers)

    def step(shard, pull):
        optimizers[shard].zero_grad()
        (models[shard].weight - pull).square().sum().backward()
        optimizers[shard].step()

    def end(swarm):
        while swarm.steps < 120 and not swarm.done:
            # The first peer finishes within a few of these steps.
            time.sleep(0.02)
            step(swarm.shard, -1)
        return swarm.finish()["steps"]

    for swarm in swarms:
        swarm.split(list(range(10)))
    for _ in range(40):
        for shard in (0, 0, 0, 1):
            step(shard, (-1) ** shard)
    assert list(in_threads(end, swarms)) == [120, 120]
