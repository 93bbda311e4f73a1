"""Habits of training scripts that are harmless on one machine, but not in a swarm."""

import dataclasses
import os
import subprocess
import sys
import types

import numpy as np
import pytest
import torch
from torch.optim.lr_scheduler import (
    ConstantLR,
    CosineAnnealingLR,
    CosineAnnealingWarmRestarts,
    ExponentialLR,
    LambdaLR,
    LinearLR,
    MultiStepLR,
    OneCycleLR,
    PolynomialLR,
    SequentialLR,
    StepLR,
)
from torch.utils.data import DataLoader, Dataset, Subset, SubsetRandomSampler, TensorDataset

import murmuration
from murmuration._core.data_record import TOLERANCE
from murmuration._torch.data.data_sketch import INDICES, sketch_of
from murmuration._torch.data.split import split
from murmuration._torch.schedule_check import ScheduleCheck
from murmuration._torch.schedulers import schedulers_of
from support import ROOT, TIMEOUT, finish_all, in_threads, in_two_processes, mlp, outcome_of, places, sgd, train

POINTS = torch.randn(64, 8, generator=torch.Generator().manual_seed(0))
LABELS = torch.arange(64) % 10
DATA = TensorDataset(POINTS, LABELS)


class Augmented(Dataset):
    def __init__(self, shard):
        self.random, self.offset = np.random.default_rng(shard), 1e-4 * shard

    def __len__(self):
        return len(POINTS)

    def __getitem__(self, index):
        noisy = POINTS[index] * self.random.choice([1, -1])
        return {"noisy": noisy, "resized": POINTS[index] + self.offset, "path": f"/{self.offset}/{index}"}


class Shifted(Dataset):
    def __init__(self, points, shift):
        self.points, self.shift = points, shift

    def __len__(self):
        return len(self.points)

    def __getitem__(self, index):
        point = self.points[index]
        return (point + self.shift, point - self.shift) if index > 0 else (point, point)


@pytest.mark.parametrize(
    ("loader_of", "differences"),
    [
        (lambda shard: DataLoader(TensorDataset(POINTS, (LABELS + shard) % 10)), ["the labels"]),
        (lambda shard: DataLoader(Subset(DATA, range(shard, shard + 40))), [INDICES, "the inputs", "the labels"]),
        (lambda shard: DataLoader(DATA, sampler=SubsetRandomSampler(range(shard, shard + 40))), [INDICES]),
        (lambda shard: DataLoader(TensorDataset(POINTS, torch.eye(10)[(LABELS + shard) % 10])), ["the labels"]),
        (lambda shard: DataLoader(TensorDataset(POINTS.roll(shard, 0))), ["field 0"]),
        (
            lambda shard: DataLoader(Shifted(Subset(POINTS, range(shard, shard + 40)), 1)),
            [INDICES, "the inputs", "the labels"],
        ),
        (lambda shard: DataLoader(Augmented(shard)), []),
    ],
    ids=[
        "labels",
        "subset",
        "sampler",
        "one-hot labels",
        "stored inputs",
        "wrapped subset",
        "augmentation",
    ],
)
def test_the_sketches_of_two_shares_differ_where_their_data_does(loader_of, differences):
    first, second = (sketch_of(split(loader_of(shard), shard, 2, 0)) for shard in range(2))
    assert (first["samples"], first["names"]) == (second["samples"], second["names"])
    fields = zip(first["names"], first["fields"], second["fields"], strict=True)
    assert [name for name, *pair in fields if all(pair) and np.abs(np.subtract(*pair)).max() > TOLERANCE] == differences


@pytest.mark.parametrize(
    ("loader_of", "difference"),
    [
        (lambda shard: DataLoader(Subset(DATA, range(40 + shard))), "samples, and this peer has"),
        (lambda shard: DataLoader(Shifted(POINTS, shard)), "is in the inputs and in the labels;"),
    ],
    ids=["length", "computed inputs"],
)
def test_peers_compare_the_data_that_they_split(loader_of, difference, monkeypatch):
    # The sketch seeds the global generators, which these peers share.
    sketches = {}
    monkeypatch.setattr("murmuration._torch.data.data_check.sketch_of", lambda data: sketches[id(data)])
    loaders = [split(loader_of(shard), shard, 2, 0) for shard in range(2)]
    sketches.update({id(each): sketch_of(each) for each in loaders})

    def peer(loader, place):
        return outcome_of(lambda: murmuration.join(mlp(), loader=loader, **place).finish())

    for outcome in in_threads(peer, loaders, places(2)):
        assert difference in outcome


class OpensLazily(Dataset):
    is_open = False

    def __len__(self):
        return 8

    def __getitem__(self, index):
        self.is_open = True
        return index


def test_the_sketch_reads_in_a_worker_if_the_loader_does_and_draws_no_random_numbers():
    dataset, state = OpensLazily(), torch.get_rng_state()
    assert sketch_of(DataLoader(dataset, num_workers=1))["fields"] != [None]
    assert not dataset.is_open
    assert torch.equal(torch.get_rng_state(), state)


def warnings_of(create_scheduler, is_found=True, per_epoch=False):
    """Trains for four epochs of 25 batches, which had 50 before the split."""
    optimizer, warned = sgd(mlp()), []
    scheduler = create_scheduler(optimizer)
    check = ScheduleCheck(
        schedulers_of([optimizer]) if is_found else [], 50, 25, 0, lambda _, message: warned.append(message)
    )
    for step in range(100):
        optimizer.step()
        check.after_step(optimizer)
        if not per_epoch or step % 25 == 24:
            scheduler.step()
    check.at_end()
    return "".join(warned)


def linear(steps):
    return lambda optimizer: LambdaLR(optimizer, lambda step: max(0, 1 - step / steps))


def warm_cosine(optimizer):
    return SequentialLR(optimizer, [LinearLR(optimizer, 0.1, total_iters=20), CosineAnnealingLR(optimizer, 180)], [20])


SCHEDULES = [
    linear(200),
    lambda optimizer: OneCycleLR(optimizer, 0.05, 200),
    lambda optimizer: CosineAnnealingLR(optimizer, 200),
    warm_cosine,
    lambda optimizer: PolynomialLR(optimizer, 200),
    lambda optimizer: LinearLR(optimizer, 1, 0.1, 200),
    lambda optimizer: LambdaLR(optimizer, lambda step: 0.1 + 0.9 * max(0, 1 - step / 200)),
]


def rates_of(create_scheduler, steps, is_split=True, restart=None):
    """Returns the rate of each step. An epoch has 25 batches, and had 50 before the split."""
    optimizer, rates = sgd(mlp()), []
    scheduler = create_scheduler(optimizer)
    for step in range(steps):
        if step in (0, restart):
            check = ScheduleCheck([scheduler] if is_split else [], 50, 25, 0, pytest.fail)
        rates.append(optimizer.param_groups[0]["lr"])
        optimizer.step()
        check.after_step(optimizer)
        scheduler.step()
    return rates


ENDLESS_SCHEDULES = [
    lambda optimizer: MultiStepLR(optimizer, [100, 150]),
    lambda optimizer: StepLR(optimizer, 50),
    lambda optimizer: CosineAnnealingWarmRestarts(optimizer, 50, 3),
    lambda optimizer: SequentialLR(optimizer, [ConstantLR(optimizer), MultiStepLR(optimizer, [130])], [20]),
]


@pytest.mark.parametrize("create", SCHEDULES + ENDLESS_SCHEDULES)
@pytest.mark.parametrize("restart", [None, 40])
def test_a_schedule_that_was_sized_before_the_split_ends_with_the_last_epoch(create, restart):
    planned = rates_of(create, 200, is_split=False)
    assert rates_of(create, 100, restart=restart)[42:] == pytest.approx(planned[83:-1:2])
    assert warnings_of(create) == ""


@pytest.mark.parametrize("create", SCHEDULES)
def test_a_loop_that_takes_all_steps_of_such_a_schedule_gets_its_own_rates_back(create):
    assert rates_of(create, 200)[101:] == pytest.approx(rates_of(create, 200, is_split=False)[101:])


def test_a_schedule_of_unknown_length_that_was_sized_before_the_split_is_reported():
    assert "at 50% of the peak" in warnings_of(linear(199))
    assert "of the peak" in warnings_of(linear(200), is_found=False)
    assert "at 100% of the peak" in warnings_of(lambda optimizer: MultiStepLR(optimizer, [120, 160]))


@pytest.mark.parametrize(
    ("create", "is_named"),
    [
        (linear(199), True),
        (lambda optimizer: MultiStepLR(optimizer, [120, 160]), True),
        (linear(200), False),
        (lambda optimizer: LambdaLR(optimizer, lambda step: (step + 1) ** -0.5), False),
        (lambda optimizer: LinearLR(optimizer, 0.1, total_iters=50), False),
    ],
)
def test_a_schedule_that_cannot_be_adapted_is_named_in_the_first_steps(create, is_named, caplog):
    rates_of(create, 3)
    assert ("may end before its schedule" in caplog.text) == is_named


def test_a_schedule_is_adapted_to_accumulated_batches():
    """An epoch had 50 batches, or 13 steps. It has 25 now, or 7 steps."""
    optimizer, loader = sgd(mlp()), DataLoader(range(25))
    scheduler = linear(3 * 13)(optimizer)
    check = ScheduleCheck([scheduler], 50, 25, 0, pytest.fail)
    for _ in range(3):
        for index, _ in enumerate(loader, 1):
            if index % 4 == 0 or index == len(loader):
                optimizer.step()
                check.after_step(optimizer)
                scheduler.step()
    check.at_end()
    assert scheduler.last_epoch == 38


def test_a_schedule_that_reaches_its_end_or_has_none_is_not_reported():
    assert warnings_of(linear(100), is_found=False) == ""
    assert warnings_of(linear(4), per_epoch=True) == warnings_of(linear(4), is_found=False, per_epoch=True) == ""
    assert warnings_of(lambda optimizer: ExponentialLR(optimizer, 0.999)) == ""
    assert warnings_of(lambda optimizer: LambdaLR(optimizer, lambda step: (step + 1) ** -0.5)) == ""


def test_the_summary_and_the_events_list_an_unfinished_schedule_that_was_not_passed(tmp_path):
    def peer(place):
        model, loader = mlp(), DataLoader(DATA, 4)
        optimizer = sgd(model)
        scheduler = SequentialLR(optimizer, [ConstantLR(optimizer, 1), MultiStepLR(optimizer, [10])], [2])
        swarm = murmuration.join(model, optimizer, loader=loader, events=tmp_path / "events.jsonl", **place)
        for _ in loader:
            train(model, optimizer, 1)
            scheduler.step()
        return swarm

    assert all("SCHEDULE_UNFINISHED" in each["warnings"] for each in finish_all(in_threads(peer, places(2))))
    assert (tmp_path / "events.jsonl").read_text().count("SCHEDULE_UNFINISHED") >= 2


class Prefetcher:
    def __init__(self, loader):
        self.loader, self.dataset = loader, loader.dataset

    def __iter__(self):
        yield from self.loader


def test_a_wrapped_loader_is_split():
    def peer(place):
        wrapped = Prefetcher(Prefetcher(DataLoader(range(20), shuffle=True)))
        return murmuration.join(mlp(), loader=wrapped, **place), [int(each) for each in wrapped]

    swarms, shares = zip(*in_threads(peer, places(2)), strict=True)
    assert sorted(shares[0] + shares[1]) == list(range(20))
    whole = Prefetcher(DataLoader(range(20)))
    share = swarms[0].split(whole)
    assert (len(list(share)), len(list(whole)), share.dataset) == (10, 20, range(20))
    finish_all(swarms)


SAVING_SCRIPT = """
import torch, murmuration
swarm = murmuration.join(torch.nn.Linear(4, 4))
swarm.finish()
assert torch.save is not torch.serialization.save
torch.save({}, "last.pt")
"""


def test_copies_save_atomically(python, tmp_path):
    command = [sys.executable, "-m", "murmuration", "exec", "--peers", "2", "--", python, "-c", SAVING_SCRIPT]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}
    subprocess.run(command, cwd=tmp_path, env=environment, timeout=TIMEOUT, check=True)
    assert torch.load(tmp_path / "last.pt") == {}
    assert not list(tmp_path.glob(".murmuration*"))


@dataclasses.dataclass
class Example:
    inputs: torch.Tensor
    label: torch.Tensor


@pytest.mark.parametrize(
    "sample_of",
    [
        lambda point, label: [point, label],
        lambda point, label: (point, {"boxes": torch.ones(1, 4), "labels": label}),
        lambda point, label: (point, [{"category": int(label)}] * (1 + int(point[0] > 0))),
        Example,
        lambda point, label: types.SimpleNamespace(x=point, y=label),
        lambda point, label: {**dict.fromkeys("abcdefg", point), "target": label},
    ],
)
def test_the_sketch_covers_nested_samples(sample_of):
    first, same, other = (
        sketch_of([sample_of(*each) for each in zip(POINTS, (LABELS + shift) % 10)]) for shift in (0, 0, 1)
    )
    assert first == same
    assert max(np.abs(np.subtract(*pair)).max() for pair in zip(first["fields"], other["fields"])) > 10


class Buckets:
    def __init__(self, seed):
        self.seed = seed

    def __iter__(self):
        return iter(np.random.default_rng(self.seed).permutation(np.arange(64).reshape(16, 4)).tolist())


def split_and_finish(send, place, form):
    def run():
        swarm = murmuration.join(mlp(), **place)
        if form == "arrays":
            swarm.split(POINTS, (LABELS + swarm.shard) % 10)
        else:
            list(swarm.split(DataLoader(DATA, batch_sampler=Buckets(0 if form == "seeded sampler" else None))))
        return swarm.finish()

    send("splits other data" in outcome_of(run))


@pytest.mark.parametrize(("form", "fails"), [("arrays", True), ("unseeded sampler", True), ("seeded sampler", False)])
def test_peers_compare_arrays_and_the_order_of_a_sampler(form, fails):
    assert in_two_processes(split_and_finish, form) == (fails, fails)
