"""Optimizers, schedulers and the usual shapes of a training loop."""

import pytest
import torch
from torch.optim import lr_scheduler

import murmuration
from murmuration._core.schedule import Schedule
from murmuration._torch.schedulers import follow
from support import assert_same_bits, finish_all, in_threads, join_all, loss_of, mlp, sgd, train

OPTIMIZERS = {
    "momentum": lambda parameters: torch.optim.SGD(parameters, lr=0.05, momentum=0.9),
    "adamw": lambda parameters: torch.optim.AdamW(parameters, lr=0.02),
    "lbfgs": lambda parameters: torch.optim.LBFGS(parameters, lr=0.1, max_iter=2),
}
SCHEDULERS = {
    "cosine": lambda optimizer: lr_scheduler.CosineAnnealingLR(optimizer, 20),
    "one cycle": lambda optimizer: lr_scheduler.OneCycleLR(optimizer, 0.1, total_steps=20),
    "chained": lambda optimizer: lr_scheduler.ChainedScheduler([lr_scheduler.ExponentialLR(optimizer, 0.9)]),
    "sequential": lambda optimizer: lr_scheduler.SequentialLR(
        optimizer, [lr_scheduler.LinearLR(optimizer), lr_scheduler.ExponentialLR(optimizer, 0.9)], [4]
    ),
}


@pytest.mark.filterwarnings("error::UserWarning")
@pytest.mark.parametrize("name", OPTIMIZERS)
def test_one_peer_matches_plain_training(name):
    def run(in_swarm):
        model = mlp()
        optimizer = OPTIMIZERS[name](model.parameters())
        scheduler = lr_scheduler.StepLR(optimizer, 4, 0.5)
        swarm = murmuration.join(model, optimizer, scheduler=scheduler) if in_swarm else None

        def closure():
            optimizer.zero_grad()
            loss = loss_of(model, scheduler.last_epoch)
            loss.backward()
            return loss

        for _ in range(10):
            optimizer.step(closure)
            scheduler.step()
        if swarm is not None:
            assert (swarm.shard, swarm.peers, swarm.steps, swarm.finish()["steps"]) == (0, 1, 10, 10)
        return model.state_dict()

    torch.testing.assert_close(run(in_swarm=True), run(in_swarm=False), rtol=0, atol=1e-3)


def test_peers_learn_with_gradient_accumulation_autocast_and_two_optimizers():
    models = [mlp(), mlp()]
    optimizers = [[torch.optim.RMSprop(each[0].parameters(), lr=0.005), sgd(each[2])] for each in models]
    before = loss_of(models[0], 0).item()

    def loop(model, pair, swarm):
        for step in range(40):
            model.zero_grad()
            for part in range(3):
                with torch.autocast("cpu", torch.bfloat16):
                    loss = loss_of(model, 1000 * swarm.shard + 3 * step + part) / 3
                loss.backward()
            for optimizer in pair:
                optimizer.step()

    swarms = join_all(models, optimizers)
    in_threads(loop, models, optimizers, swarms)
    for summary in finish_all(swarms):
        assert summary["steps"] == 40
        assert summary["bytes_sent"] > 0
    assert_same_bits(models[0].state_dict(), models[1].state_dict())
    assert loss_of(models[0], 0) < before / 4


def test_training_continues_alone_after_the_with_block():
    model = mlp()
    optimizer = sgd(model)
    with murmuration.join(model, optimizer) as swarm:
        train(model, optimizer, 3)
    train(model, optimizer, 3)
    assert swarm.steps == swarm.finish()["steps"] == 3


def advance(scheduler, steps):
    schedule = Schedule(None)
    schedule.advance(steps, 0)
    follow(schedule, scheduler)


@pytest.mark.parametrize("name", SCHEDULERS)
def test_an_advanced_scheduler_equals_one_that_took_the_steps(name):
    early, late = (SCHEDULERS[name](sgd(mlp())) for _ in range(2))
    for _ in range(9):
        early.optimizer.step()
        early.step()
    advance(late, 5)
    advance(late, 9)
    assert late.get_last_lr() == pytest.approx(early.get_last_lr())


def test_a_scheduler_that_follows_a_metric_is_not_advanced():
    scheduler = lr_scheduler.ReduceLROnPlateau(sgd(mlp()))
    advance(scheduler, 9)
    assert scheduler.last_epoch == 0


@pytest.mark.parametrize("name", SCHEDULERS)
def test_a_scheduler_follows_the_swarm_whether_or_not_the_loop_steps_it(name):
    plain, following = (SCHEDULERS[name](sgd(mlp())) for _ in range(2))
    schedule = Schedule(9)
    follow(schedule, following)
    for progress in (0, 0, 4, 5, 5, 12):
        schedule.synced({"steps": progress, "pace": 1})
        schedule.advance(0, 0)
        following.step()
    advance(plain, 9)
    assert following.get_last_lr() == pytest.approx(plain.get_last_lr())
    assert following.state_dict().keys() == plain.state_dict().keys()
    schedule.release()
    assert type(following) is type(plain)
