"""No peer can ruin the model of the others by accident, and with `untrusted` not on purpose either."""

import time

import pytest
import torch
from torch import nn

import murmuration
from support import ANY_PORT, finish_all, in_threads, join_all, loss_of, mlp, places, train


def train_slowly(model, optimizer, steps, shard, scale_of=lambda _: 1):
    """Trains with pauses, so that the peers overlap and sync often."""
    for step in range(steps):
        optimizer.zero_grad()
        (scale_of(step) * loss_of(model, 1000 * shard + step)).backward()
        optimizer.step()
        time.sleep(0.005)


def test_one_bad_batch_is_discarded_with_its_momentum(caplog):
    models = [mlp(), mlp()]
    optimizers = [torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.9) for model in models]
    swarms = join_all(models, optimizers)

    def run(model, optimizer, shard):
        train_slowly(model, optimizer, 100, shard, lambda step: 1e4 if (shard, step) == (1, 70) else 1)

    in_threads(run, models, optimizers, range(2))
    assert [summary["warnings"] for summary in finish_all(swarms)] == [[], ["UPDATE_DISCARDED"]]
    assert caplog.text.count("shard 1 discarded") == 1
    assert loss_of(models[0], 99_999) < 0.05


def train_by_hand(net, swarm, steps, momentum=0.0, scale_of=lambda _: 1, before_counting=lambda _: None):
    """Updates the weights without an optimizer."""
    velocities = [torch.zeros_like(each) for each in net.parameters()]
    for step in steps:
        net.zero_grad()
        (scale_of(step) * loss_of(net, 1000 * swarm.shard + step)).backward()
        for parameter, velocity in zip(net.parameters(), velocities, strict=True):
            parameter.data -= 0.02 * velocity.mul_(momentum).add_(parameter.grad)
        before_counting(step)
        swarm.step()
        time.sleep(0.005)


def test_a_manual_loop_keeps_its_edits():
    models = [nn.ModuleList([mlp(), nn.ParameterList([torch.zeros(40)])]) for _ in range(2)]
    swarms = join_all(models, [None, None])

    def run(model, swarm):
        net, (edited,) = model

        def prune(step):
            if step == 90:
                next(net.parameters()).data[::2] = 0

        train_by_hand(net, swarm, range(40))
        edited.data += 40
        train_by_hand(net, swarm, range(40, 120), before_counting=prune)

    in_threads(run, models, swarms)
    assert [summary["warnings"] for summary in finish_all(swarms)] == [[], []]
    assert models[0][1][0].tolist() == pytest.approx([40] * 40, rel=0.02)


def test_a_manual_loop_discards_a_bad_batch_and_its_momentum():
    models = [mlp(), mlp()]
    swarms = join_all(models, [None, None])

    def run(model, swarm):
        train_by_hand(model, swarm, range(200), 0.8, lambda step: 1e4 if (swarm.shard, step) == (1, 70) else 1)

    in_threads(run, models, swarms)
    assert [summary["warnings"] for summary in finish_all(swarms)] == [[], ["UPDATE_DISCARDED"]]
    assert loss_of(models[0], 99_999) < 0.05


def test_a_joiner_with_a_far_higher_learning_rate_does_no_harm(caplog):
    models = [mlp(), mlp()]
    train(models[0], torch.optim.Adam(models[0].parameters(), lr=0.01), 300)
    optimizers = [torch.optim.Adam(model.parameters(), lr=lr) for model, lr in zip(models, (1e-4, 0.1), strict=True)]
    first = murmuration.join(models[0], optimizers[0], listen=ANY_PORT)
    train_slowly(models[0], optimizers[0], 400, 0)
    before = loss_of(models[0], 99_999).item()
    late = murmuration.join(models[1], optimizers[1], peers=2, listen=ANY_PORT, join=first.addresses)
    in_threads(train_slowly, models, optimizers, [20, 20], range(2))
    assert "STEP_SIZE_DIFFERS" in finish_all([first, late])[1]["warnings"]
    assert "shard 1 takes steps about" in caplog.text
    assert loss_of(models[0], 99_999) < 2 * before


def test_untrusted_peers_expel_one_that_climbs_the_loss():
    models = [mlp() for _ in range(4)]
    optimizers = [torch.optim.Adam(model.parameters(), lr=3e-3, maximize=model is models[3]) for model in models]
    options = [
        {**place, "untrusted": (range(50_000, 50_100), lambda seed, model=model: loss_of(model, seed))}
        for model, place in zip(models, places(4), strict=True)
    ]
    swarms = join_all(models, optimizers, options)
    in_threads(train_slowly, models, optimizers, [700] * 4, range(4))
    swarms[3].leave()
    assert all("PEER_EXPELLED" in summary["warnings"] for summary in finish_all(swarms[:3]))
    assert loss_of(models[0], 99_999) < 0.05
    assert all(model.training for model in models)


@pytest.mark.parametrize("untrusted", [True, ([], None), "yes"])
def test_untrusted_needs_batches_and_a_loss(untrusted):
    with pytest.raises(TypeError, match=r"untrusted must be a pair \(batches, loss\)"):
        murmuration.join(mlp(), untrusted=untrusted)


def test_the_long_steps_of_lbfgs_are_kept():
    """Its first step follows the gradient, and its second is a Newton step, which is far longer on a flat loss."""
    model = nn.Linear(4, 4, bias=False)
    target = -model.weight.detach().clone()
    optimizer = torch.optim.LBFGS(model.parameters(), max_iter=1, tolerance_change=0)

    def closure():
        optimizer.zero_grad()
        loss = 0.005 * (model.weight - target).square().sum()
        loss.backward()
        return loss

    with murmuration.join(model, optimizer) as swarm:
        for _ in range(3):
            optimizer.step(closure)
    assert swarm.finish()["warnings"] == []
    torch.testing.assert_close(model.weight.detach(), target, rtol=0, atol=1e-2)


def test_the_large_step_of_a_rare_embedding_row_is_not_a_bad_step():
    torch.manual_seed(0)
    table, head = nn.Embedding.from_pretrained(torch.zeros(1000, 4), freeze=False), nn.Linear(4, 1)
    optimizer = torch.optim.Adagrad([{"params": table.parameters(), "lr": 0.5}, {"params": head.parameters()}], 1e-3)
    with murmuration.join(nn.ModuleList([table, head]), optimizer) as swarm:
        for rows in [torch.tensor([1])] * 100 + [torch.arange(1000)] + [torch.tensor([1])] * 70:
            optimizer.zero_grad()
            (head(table(rows)) - 1).square().mean().backward()
            optimizer.step()
    assert swarm.finish()["warnings"] == []
    assert table.weight.abs().min() > 0


def test_a_bad_step_is_discarded_in_a_layer_of_which_few_entries_train():
    model = torch.nn.Linear(1000, 12, bias=False)
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    with murmuration.join(model, optimizer) as swarm:
        for step in range(20):
            model.weight.grad = torch.zeros(12, 1000)
            model.weight.grad.view(-1)[5::375] = 1000 if step == 10 else 1
            optimizer.step()
    assert "UPDATE_DISCARDED" in swarm.finish()["warnings"]
    assert model.weight.abs().max() < 1
