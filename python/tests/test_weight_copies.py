"""Optimizers that keep their own copy of the weights do not undo the training of other peers."""

import contextlib
import shutil

import pytest
import torch
from schedulefree import AdamWScheduleFree, ScheduleFreeWrapper

import murmuration
from murmuration._torch.overwrite_check import CHECK_EVERY
from murmuration._torch.tracked_model import TrackedModel
from murmuration._torch.weight_copies import WeightCopies
from support import (
    ANY_PORT,
    ROOT,
    assert_same_bits,
    finish_all,
    in_threads,
    join_all,
    loss_of,
    mlp,
    sgd,
    state_of,
    train,
)


class MasterList(torch.optim.Optimizer):
    """Creates float32 master weights up front, and steps them with an inner optimizer."""

    def __init__(self, parameters, lr):
        super().__init__(parameters, {})
        self.weights = self.param_groups[0]["params"]
        self.optimizer = torch.optim.AdamW([each.detach().clone() for each in self.weights], lr=lr)

    @torch.no_grad()
    def step(self):
        masters = self.optimizer.param_groups[0]["params"]
        for weight, master in zip(self.weights, masters, strict=True):
            master.grad = weight.grad
        self.optimizer.step()
        for weight, master in zip(self.weights, masters, strict=True):
            weight.copy_(master)


class MasterFlat(torch.optim.Optimizer):
    def __init__(self, parameters, lr):
        super().__init__(parameters, {"lr": lr})
        self.flat = torch.nn.utils.parameters_to_vector(self.param_groups[0]["params"]).detach()

    @torch.no_grad()
    def step(self):
        weights = self.param_groups[0]["params"]
        self.flat -= self.defaults["lr"] * torch.cat([each.grad.view(-1) for each in weights])
        for weight, values in zip(weights, self.flat.split([each.numel() for each in weights]), strict=True):
            weight.copy_(values.view(weight.shape))


class DualAveraging(torch.optim.Optimizer):
    """Computes the weights from their first values and the sum of the gradients, as MADGRAD and Prodigy do."""

    def __init__(self, parameters, lr):
        super().__init__(parameters, {"lr": lr})

    @torch.no_grad()
    def step(self):
        for weight in self.param_groups[0]["params"]:
            state = self.state[weight]
            state.setdefault("anchor", weight.clone())
            state["sum"] = state.get("sum", 0) + weight.grad
            weight.copy_(state["anchor"] - self.defaults["lr"] * state["sum"])


def schedule_free(parameters, lr):
    optimizer = AdamWScheduleFree(parameters, lr)
    optimizer.train()
    return optimizer


def schedule_free_wrapper(parameters, lr):
    optimizer = ScheduleFreeWrapper(torch.optim.SGD(parameters, 5 * lr), momentum=0.9)
    optimizer.train()
    return optimizer


class Lookahead:
    """Keeps its slow weights in the state of the optimizer that it wraps, as timm's does."""

    def __init__(self, parameters, lr):
        self.base = torch.optim.SGD(parameters, lr)

    @property
    def param_groups(self):
        return self.base.param_groups

    def zero_grad(self):
        self.base.zero_grad()

    def step(self):
        self.base.step()
        for weight in self.param_groups[0]["params"]:
            slow = self.base.state[weight].setdefault("slow", weight.detach().clone())
            weight.data.copy_(slow.lerp_(weight.data, 0.5))


KINDS = [MasterList, MasterFlat, DualAveraging, Lookahead, schedule_free]


@pytest.mark.parametrize("kind", KINDS)
def test_an_idle_optimizer_keeps_what_each_sync_brings(kind):
    model = mlp()
    optimizer = kind(model.parameters(), lr=0)
    copies = WeightCopies(TrackedModel(model, [optimizer], has_buffers=True), [optimizer])
    for seed in (1, 2, 3):
        with copies.following():
            model.load_state_dict(mlp(seed).state_dict())
        train(model, optimizer, 2)
        torch.testing.assert_close(model.state_dict(), mlp(seed).state_dict())


def in_lookahead(parameters, lr):
    import pytorch_optimizer

    return pytorch_optimizer.Lookahead(torch.optim.Adam(parameters, lr), k=3)


@pytest.mark.parametrize("kind", [MasterList, DualAveraging, schedule_free, in_lookahead])
def test_an_optimizer_with_a_copy_resumes_with_its_state_at_later_weights(kind, tmp_path):
    def resumed():
        model = mlp()
        optimizer = kind(model.parameters(), lr=0.01)
        return model, optimizer, murmuration.join(model, optimizer, state=tmp_path)

    model, optimizer, swarm = resumed()
    train(model, optimizer, 10)
    swarm._save_state(swarm._state_files)
    earlier = (tmp_path / "loop.pt").read_bytes()
    # The swarm moves the weights, and so the copy, after the optimizer has been saved.
    with swarm._weights.copies.following():
        for each in model.parameters():
            each.data += 0.01
    swarm._count(1)
    swarm._flush()
    swarm.leave()
    (tmp_path / "loop.pt").write_bytes(earlier)
    restarted, own_optimizer, swarm = resumed()
    swarm.leave()
    with swarm._weights.copies.following():
        restarted.load_state_dict(model.state_dict())
    train(model, optimizer, 5)
    train(restarted, own_optimizer, 5)
    torch.testing.assert_close(restarted.state_dict(), model.state_dict())


def test_the_released_file_has_a_copy_as_its_difference_from_the_weights(tmp_path):
    model = mlp()
    with murmuration.join(model, state=tmp_path):
        train(model, sgd(model), 5)
    shutil.copy(ROOT / "test/released/own-loop-state-2/loop.pt", tmp_path)
    optimizer = schedule_free(model.parameters(), 0.01)
    murmuration.join(model, optimizer, state=tmp_path, step=5).leave()
    assert (optimizer.state[model[0].weight]["z"] - model[0].weight).norm().item() == pytest.approx(0.2957, abs=1e-4)


def trained_swarm():
    model = mlp()
    optimizer = sgd(model)
    swarm = murmuration.join(model, optimizer, listen=ANY_PORT)
    train(model, optimizer, 200)
    return model, swarm, {"peers": 2, "shard": 1, "listen": ANY_PORT, "join": swarm.addresses}


def test_a_late_joiner_with_master_weights_does_not_reset_the_swarm():
    model, swarm, place = trained_swarm()
    trained = loss_of(model, 0).item()
    late = mlp()
    optimizer = MasterList(late.parameters(), lr=0)
    joiner = murmuration.join(late, optimizer, **place)
    train(late, optimizer, 20)
    finish_all([swarm, joiner])
    assert loss_of(model, 0).item() == pytest.approx(trained, rel=0.05)


@pytest.mark.parametrize("restores", [False, True])
def test_a_sync_that_takes_back_one_step_is_told_from_a_step_that_undoes_a_sync(restores):
    model = mlp()
    weights = murmuration.join(model, listen=ANY_PORT)._weights

    def move(distance):
        for each in model.parameters():
            each.data += distance

    def step(distance):
        move(distance)
        weights.check(is_last=False, waits=True)

    # A warm-up makes the first step tiny.
    step(1e-4)
    for _ in range(CHECK_EVERY):
        with weights.changing(is_last=False):
            move(-0.01)
    step(0.0101)
    with pytest.raises(murmuration.MurmurationError, match="would undo") if restores else contextlib.nullcontext():
        step(1e-4 if restores else 0.0102)


def test_master_weights_outside_the_optimizer_are_refused_before_anything_is_published():
    model, swarm, place = trained_swarm()
    trained = state_of(model)
    late = mlp()
    masters = state_of(late)
    joiner = murmuration.join(late, **place)
    late.load_state_dict(masters)
    with pytest.raises(murmuration.MurmurationError, match="would undo the training of other peers"):
        joiner.step()
    swarm.finish()
    torch.testing.assert_close(model.state_dict(), trained, rtol=0, atol=1e-3)


def test_schedule_free_peers_are_equal_in_eval_mode():
    models = [mlp(), mlp()]
    before = loss_of(models[0], 0).item()
    optimizers = [schedule_free(models[0].parameters(), 0.03), schedule_free_wrapper(models[1].parameters(), 0.03)]
    swarms = join_all(models, optimizers)
    in_threads(lambda model, optimizer, swarm: train(model, optimizer, 80, swarm.shard), models, optimizers, swarms)
    assert [summary["steps"] for summary in finish_all(swarms)] == [80, 80]
    for optimizer in optimizers:
        optimizer.eval()
    assert_same_bits(models[0].state_dict(), models[1].state_dict())
    assert loss_of(models[0], 0) < before / 4
