"""One schedule for peers of unequal speed."""

import pickle
import time

import pytest
from torch.optim.lr_scheduler import OneCycleLR

import murmuration
from support import ANY_PORT, assert_agree, in_threads, loss_of, mlp, places, sgd

STEPS = 60


def train_until_done(place, seconds, max_steps=STEPS):
    model = mlp()
    optimizer = sgd(model)
    # This scheduler raises an error if it is stepped too often.
    scheduler = OneCycleLR(optimizer, 0.05, total_steps=max_steps)
    with murmuration.join(model, optimizer, max_steps=max_steps, scheduler=scheduler, **place) as swarm:
        while not swarm.done:
            time.sleep(seconds)
            optimizer.zero_grad()
            loss_of(model, 1000 * swarm.shard + swarm.steps).backward()
            optimizer.step()
            scheduler.step()
            assert scheduler.last_epoch == swarm.progress
        assert swarm.progress > 0.8 * max_steps
        assert type(pickle.loads(pickle.dumps(scheduler))) is OneCycleLR
    return swarm.finish()


def test_a_fast_peer_does_more_of_the_work():
    slow, fast = in_threads(train_until_done, places(2), [0.1, 0.01])
    assert_agree([slow, fast])
    assert slow["steps"] < STEPS < fast["steps"]
    assert slow["steps"] + fast["steps"] == pytest.approx(2 * STEPS, rel=0.2)


def test_one_peer_takes_exactly_its_steps():
    assert train_until_done({"listen": ANY_PORT}, 0, 501)["steps"] == 501


@pytest.mark.parametrize("option", ["max_steps", "batch_size"])
def test_a_bad_value_is_refused(option):
    for value in (1.5, 0, -1):
        with pytest.raises(TypeError, match=f"{option} must be a positive integer"):
            murmuration.join(mlp(), **{option: value})
