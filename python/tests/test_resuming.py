"""A loop that is preempted goes on where it was."""

import copy
import itertools
import shutil

import pytest
import torch
from torch import nn
from torch.optim.lr_scheduler import CosineAnnealingLR, OneCycleLR, ReduceLROnPlateau
from torch.utils.data import DataLoader, TensorDataset

import murmuration
from batch_norm_task import assert_within_spread, classifier, samples, score
from murmuration import MurmurationError
from support import ROOT, in_threads, mlp, places, sgd, train

EPOCHS = 5


def run_epochs(model, rates, preempt_at=None, per_epoch=False, accumulation=1, start=murmuration.join, **options):
    """The first loop of the manual. It records the learning rate of each step, and returns its last step."""
    loader = DataLoader(TensorDataset(*samples(640, 0)), batch_size=16, shuffle=True)
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    swarm = start(model, optimizer, loader=loader, **options)
    total = EPOCHS * len(loader) // accumulation
    scheduler = CosineAnnealingLR(optimizer, EPOCHS) if per_epoch else OneCycleLR(optimizer, 0.01, total_steps=total)
    for _ in range(EPOCHS):
        for index, (inputs, labels) in enumerate(loader, 1):
            loss = nn.functional.cross_entropy(model(inputs), labels)
            loss.backward()
            if index % accumulation > 0:
                continue
            before = swarm.steps
            optimizer.step()
            optimizer.zero_grad()
            if swarm.steps > before:
                rates[swarm.steps] = optimizer.param_groups[0]["lr"]
            if not per_epoch:
                scheduler.step()
            if swarm.steps == preempt_at:
                swarm.leave()
                return swarm.steps
        assert loss.isfinite()
        if per_epoch:
            scheduler.step()
    swarm.finish()
    # Steps after the last sync are taken again, and so count twice here.
    assert optimizer.state[model[1].weight]["step"] >= total
    return swarm.steps


def alone(model, optimizer, loader):
    """Stands in for `join` without a swarm, which saves starting a peer for each seed."""

    class Steps:
        steps = 0

        def finish(self):
            pass

    swarm = Steps()
    optimizer.register_step_post_hook(lambda *_: setattr(swarm, "steps", swarm.steps + 1))
    return swarm


def test_a_loop_that_is_preempted_three_times_ends_like_an_uninterrupted_one(tmp_path):
    settings = {"per_epoch": True, "accumulation": 2}
    models, expected, rates = [classifier(seed) for seed in range(5)], {}, {}
    (steps,) = {run_epochs(each, expected, start=alone, **settings) for each in models}
    for preempt_at in (int(0.27 * steps), int(0.6 * steps), steps - 3, None):
        model = classifier()
        last = run_epochs(model, rates, preempt_at, state=tmp_path, **settings)
    assert last == steps
    assert rates == pytest.approx(expected)
    assert_within_spread(model, models)


def test_two_peers_resume_their_shares(tmp_path):
    for preempt_at in (70, None):

        def peer(model, place, shard, preempt_at=preempt_at):
            return run_epochs(model, {}, preempt_at, per_epoch=True, state=tmp_path / str(shard), **place)

        models = [classifier(), classifier()]
        steps = in_threads(peer, models, places(2), range(2))
    assert steps == [100, 100]
    assert score(models[0]) == score(models[1]) < 0.5


def test_weights_that_are_later_than_the_loops_state_move_it_along(tmp_path):
    """So it is after a kill, because the peer writes its own checkpoint then."""
    expected, rates = {}, {}
    run_epochs(classifier(), expected, start=alone)
    run_epochs(classifier(), rates, 10, state=tmp_path)
    early = (tmp_path / "loop.pt").read_bytes()
    run_epochs(classifier(), rates, 130, state=tmp_path)
    (tmp_path / "loop.pt").write_bytes(early)
    assert run_epochs(classifier(), rates, 200, state=tmp_path) == 200
    assert rates == pytest.approx(expected)


def counting_loop(folder):
    model = mlp()
    optimizer = sgd(model)
    loader = DataLoader(range(10), batch_size=None)
    return model, optimizer, loader, murmuration.join(model, optimizer, state=folder, loader=loader)


def preempt_counting_loop(folder, steps):
    model, optimizer, loader, swarm = counting_loop(folder)
    for _ in itertools.islice((each for _ in range(10) for each in loader), steps):
        train(model, optimizer, 1)
    swarm._flush()
    swarm.leave()
    assert type(loader) is DataLoader


def test_completed_epochs_yield_one_batch_and_an_early_end_is_refused(tmp_path):
    preempt_counting_loop(tmp_path, 24)
    _, _, loader, swarm = counting_loop(tmp_path)
    assert [list(loader) for _ in range(4)] == [[0], [0], list(range(4, 10)), list(range(10))]
    assert type(copy.copy(loader)) is DataLoader
    swarm.leave()
    _, _, loader, swarm = counting_loop(tmp_path)
    list(loader)
    with pytest.raises(MurmurationError, match=r"before it reached the epoch .* pass step=24"):
        swarm.finish()
    _, _, loader, swarm = counting_loop(tmp_path)
    assert list(itertools.islice(itertools.cycle(loader), 12)) == [*range(10), 0, 1]
    swarm.leave()


class WithObject(torch.optim.SGD):
    def step(self):
        self.state[self.param_groups[0]["params"][0]]["projector"] = object()
        super().step()


def test_an_optimizer_whose_state_cannot_be_saved_resumes_only_from_the_scripts_checkpoint(tmp_path):
    model = mlp()
    optimizer = WithObject(model.parameters(), 0.01)
    swarm = murmuration.join(model, optimizer, state=tmp_path)
    train(model, optimizer, 5)
    swarm._flush()
    swarm.leave()
    with pytest.raises(MurmurationError, match=r"lacks the state of WithObject.*pass its step"):
        murmuration.join(model, WithObject(model.parameters(), 0.01), state=tmp_path)
    murmuration.join(model, WithObject(model.parameters(), 0.01), state=tmp_path, step=5).leave()


def test_a_plateau_scheduler_keeps_its_rate(tmp_path):
    for _ in range(2):
        model = mlp()
        optimizer = sgd(model, 0.04)
        scheduler = ReduceLROnPlateau(optimizer, factor=0.5, patience=0)
        swarm = murmuration.join(model, optimizer, state=tmp_path)
        for _ in range(2):
            train(model, optimizer, 1)
            scheduler.step(1.0)
        swarm.leave()
    assert optimizer.param_groups[0]["lr"] == 0.005


def test_a_scheduler_that_is_passed_but_stepped_once_per_epoch_keeps_its_rate(tmp_path):
    for _ in range(2):
        model = mlp()
        optimizer = sgd(model, 0.04)
        scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.5)
        swarm = murmuration.join(model, optimizer, scheduler=scheduler, state=tmp_path)
        train(model, optimizer, 10)
        scheduler.step()
        swarm.leave()
    assert optimizer.param_groups[0]["lr"] == 0.01


def test_a_finished_run_is_refused_unless_it_is_continued_and_then_has_its_buffers(tmp_path, caplog):
    def job(**options):
        model = classifier()
        optimizer = sgd(model)
        with murmuration.join(model, optimizer, state=tmp_path, **options) as swarm:
            while not swarm.done:
                inputs, labels = samples(32, swarm.steps)
                optimizer.zero_grad()
                nn.functional.cross_entropy(model(inputs), labels).backward()
                optimizer.step()
        return swarm.finish()["steps"], score(model)

    _, first = job(max_steps=60)
    with pytest.raises(MurmurationError, match="holds a run that finished at step 60; use an empty state folder"):
        job(max_steps=60)
    assert job(max_steps=60, step=60) == (0, pytest.approx(first, abs=1e-3))
    assert f"resumed from {tmp_path} at step 60" in caplog.text
    assert job(max_steps=70)[0] == 10


def test_a_script_with_several_runs_passes_through_the_finished_ones(tmp_path, monkeypatch):
    monkeypatch.setattr("murmuration._core.peer.Peer._finished_runs", 0)
    model = mlp()
    with murmuration.join(model, state=tmp_path / "1"):
        train(model, sgd(model), 5)
    (tmp_path / "2").mkdir()
    monkeypatch.setattr("murmuration._core.peer.Peer._finished_runs", 0)
    with murmuration.join(mlp(), state=tmp_path / "{run}") as swarm:
        assert swarm.steps == 5


def test_the_released_file_is_restored_and_no_other_objects_are_unpickled(tmp_path):
    shutil.copytree(ROOT / "test/released/own-loop-state-1", tmp_path, dirs_exist_ok=True)
    model, rates = classifier(), {}
    assert run_epochs(model, rates, state=tmp_path) == 200
    assert min(rates) > 40
    torch.save({"version": 1, "tensors": DataLoader([])}, tmp_path / "loop.pt")
    with pytest.raises(MurmurationError, match=r"loop.pt: is corrupt .*UnpicklingError"):
        murmuration.join(classifier(), state=tmp_path, step=200)
