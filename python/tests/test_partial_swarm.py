"""A part of the swarm is not reported as the whole."""

import pytest

import murmuration
from support import join_all, loss_of, mlp, sgd, train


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
