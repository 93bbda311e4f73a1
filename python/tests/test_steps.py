"""Whatever changes the weights is kept, and `complete` is true of the model that the user holds."""

import time

import pytest
import torch
from torch import nn

import murmuration
from murmuration import MurmurationError
from murmuration._torch import step_counter
from support import (
    assert_agree,
    assert_same_bits,
    finish_all,
    in_process,
    in_threads,
    in_two_processes,
    join_all,
    loss_of,
    mlp,
    places,
    sgd,
    state_of,
    train,
    train_together,
    wait_until,
)


def adam(model, lr=0.02):
    return torch.optim.Adam(model.parameters(), lr=lr)


def test_the_optimizer_that_steps_is_counted_if_join_got_another_or_none():
    models = [mlp(), mlp()]
    before = loss_of(models[0], 0).item()
    swarms = join_all(models, [adam(models[0]), None])
    in_threads(lambda model, swarm: train(model, adam(model), 60, swarm.shard), models, swarms)
    for summary in finish_all(swarms):
        assert (summary["steps"], summary["warnings"]) == (60, [])
        assert summary["syncs"] > 1
    assert_same_bits(models[0].state_dict(), models[1].state_dict())
    assert loss_of(models[0], 0) < before / 4


def test_steps_of_other_networks_and_nested_steps_are_not_counted():
    class Nested(torch.optim.SGD):
        def step(self):
            super().step()

    generator, critic, unrelated = mlp(), mlp(), mlp()
    optimizer = Nested(generator.parameters(), lr=0.01)
    with murmuration.join(nn.ModuleList([generator, critic]), optimizer) as swarm:
        for _ in range(3):
            train(critic, sgd(critic), 5)
            train(unrelated, sgd(unrelated), 200)
            train(generator, optimizer, 1)
    assert swarm.steps == 3


def train_after_a_slow_registration(send):
    register = step_counter.register_optimizer_step_post_hook

    def register_slowly(hook):
        time.sleep(1)
        return register(hook)

    step_counter.register_optimizer_step_post_hook = register_slowly
    models = [mlp(), mlp()]
    send([summary["steps"] for summary in train_together(models, [sgd(each) for each in models], steps=5)])


def test_steps_count_once_if_the_first_peers_of_a_process_join_at_the_same_time():
    with in_process(train_after_a_slow_registration) as (_, receive):
        assert receive() == [5, 5]


def test_step_counts_each_step_once():
    model = mlp()
    optimizer = sgd(model)
    with murmuration.join(model, optimizer) as swarm:
        for _ in range(3):
            train(model, optimizer, 1)
            swarm.step()
        swarm.step()
    assert swarm.finish()["steps"] == 4


def test_uncounted_changes_are_averaged_and_published_in_full():
    models = [nn.Linear(300, 200, bias=False) for _ in range(2)]
    optimizers = [adam(model, lr=1e-5) for model in models]
    # This budget would leave most of the change in the residual.
    swarms = join_all(models, optimizers, [{**place, "budget": 100_000} for place in places(2)])
    expected = models[0].weight.detach().clone()
    for model, optimizer in zip(models, optimizers, strict=True):
        for _ in range(4):
            model.weight.grad = torch.randn(200, 300)
            optimizer.step()
        change = torch.randn(200, 300)
        model.weight.data += change
        expected += change / 2
    summaries = finish_all(swarms)
    torch.testing.assert_close(models[1].weight.data, expected, rtol=0, atol=0.02)
    assert summaries[0]["warnings"] == []


def test_uncounted_steps_are_reported_while_the_loop_runs(caplog):
    model = mlp()

    def is_reported():
        model[0].weight.data += 0.001
        time.sleep(0.05)
        return "call swarm.step()" in caplog.text

    with murmuration.join(model, sgd(model)):
        wait_until(is_reported)


def test_replaced_parameters_are_followed():
    models = [mlp(), mlp()]
    swarms = join_all(models, [sgd(model) for model in models])
    head = mlp(seed=5)[2]
    for model in models:
        model[2] = nn.Linear(16, 1)
        model[2].load_state_dict(head.state_dict())
    in_threads(lambda model, swarm: train(model, sgd(model, lr=0), 5, swarm.shard), models, swarms)
    assert [summary["steps"] for summary in finish_all(swarms)] == [5, 5]
    assert_same_bits(models[0].state_dict(), models[1].state_dict())
    torch.testing.assert_close(models[0][2].state_dict(), head.state_dict(), rtol=0, atol=1e-3)


def test_peers_that_load_the_same_weights_at_different_times_end_with_them():
    models, best = [mlp(), mlp()], mlp(seed=5).state_dict()
    optimizers = [adam(model, lr=0.002) for model in models]

    def loop(model, optimizer, swarm):
        train(model, optimizer, 50 + 500 * swarm.shard, swarm.shard)
        model.load_state_dict(best)
        return swarm.finish()

    assert_agree(in_threads(loop, models, optimizers, join_all(models, optimizers)))
    torch.testing.assert_close(models[1].state_dict(), best, rtol=0, atol=1e-3)


def unfreeze(model):
    model[0].requires_grad_(True)
    model[0].weight.data += 1


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (unfreeze, "0.weight was frozen"),
        (lambda model: model.append(nn.Linear(1, 1)), "3.weight was added"),
        (lambda model: model.__setitem__(2, nn.Linear(16, 2)), "2.weight was resized"),
    ],
)
def test_finish_refuses_what_cannot_be_shared_and_leaves_the_model_alone(change, message):
    model = mlp()
    model[0].requires_grad_(False)
    optimizer = sgd(model[2])
    swarm = murmuration.join(model, optimizer)
    train(model, optimizer, 3)
    change(model)
    before = state_of(model)
    with pytest.raises(MurmurationError, match=message):
        swarm.finish()
    assert_same_bits(model.state_dict(), before)


def test_a_layer_that_is_unfrozen_under_a_new_optimizer_is_refused_at_once():
    model = mlp()
    model[0].requires_grad_(False)
    with pytest.raises(MurmurationError, match="was frozen"), murmuration.join(model, sgd(model[2])) as swarm:
        model.requires_grad_(True)
        train(model, sgd(model), 100)
    assert swarm.steps == 2


def train_on_random_batches(send, place, how):
    model = mlp()
    optimizer = adam(model)
    own_generator, batches = torch.Generator().manual_seed(0), []
    with murmuration.join(model, optimizer, seed=1 if how == "seed" else None, **place) as swarm:
        before = torch.rand(()).item()
        if how == "by shard":
            assert swarm.shard < 2
        for _ in range(40):
            batches.append(torch.randint(2**31, (), generator=own_generator if how == "own generator" else None).item())
            optimizer.zero_grad()
            loss_of(model, batches[-1]).backward()
            optimizer.step()
    send((swarm.finish()["warnings"], set(batches), (before, torch.rand(()).item())))


@pytest.mark.parametrize(("how", "common"), [("default", 1), ("seed", 0), ("own generator", 40), ("by shard", 40)])
def test_peers_draw_their_own_batches_or_report_equal_ones(how, common):
    warnings, batches, outside = zip(*in_two_processes(train_on_random_batches, how), strict=True)
    assert len(batches[0] & batches[1]) == common
    assert warnings == (["SLOWER_THAN_ONE_MACHINE"] * (common == 40),) * 2
    # A split or a model that the script creates before or after its loop is the same on all peers.
    assert (outside[0] == outside[1]) == (how != "seed")
