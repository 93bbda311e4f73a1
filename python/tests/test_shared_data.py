"""A run trains on all of its shared data, whoever leaves or resumes."""

import itertools
import os
import signal
import threading
import time

import numpy as np
import pytest
import torch
from torch.utils.data import DataLoader, TensorDataset

import murmuration
from murmuration import MurmurationError
from murmuration._arrays.split import split as split_arrays
from murmuration._core.cursor import LANES
from murmuration._core.share import Splitter
from murmuration._core.split_data import SplitData
from murmuration._torch.data.loaders import Loaders
from murmuration._torch.data.split import split
from support import FORK, finish_all, in_process, in_threads, mlp, outcome_of, places, sgd, train
from test_split import DATA, SIZE, Stream, samples_of

KINDS = [kind for kind in DATA if kind != "one iterator"]


class Loop:
    """One process of a loop with three shares, whose deals the test makes."""

    def __init__(self, kind, shard, sets=(), ends_by_steps=False):
        self.account = SplitData(shard, deal_of([shard], sets), ends_by_steps, False)
        self._loaders, self._is_replay = Loaders(self.account, False), False
        self.share = split(DATA[kind](), shard, 3, 0, self.account)
        if isinstance(self.share, DataLoader):
            self._loaders.track(self.share, lambda is_replay: setattr(self, "_is_replay", is_replay), False)

    def train(self, steps=None, on_step=lambda _: None):
        """Makes a pass, and returns its samples."""
        seen = []
        for step, batch in enumerate(self.share, 1):
            if not self._is_replay:
                seen += samples_of([batch])
                self._loaders.after_step()
                self.account.after_step()
            on_step(step)
            if step == steps:
                break
        return seen


def deal_of(shares, sets=()):
    return {"shares": 3, "lanes": [LANES * each + lane for each in shares for lane in range(LANES)], "sets": sets}


@pytest.mark.parametrize("kind", KINDS)
def test_a_resumed_loop_goes_on_where_it_was(kind):
    whole, earlier = Loop(kind, 1), Loop(kind, 1)
    epochs = [whole.train() for _ in range(3)]
    before = [earlier.train(), earlier.train(2)]
    later = Loop(kind, 1, earlier.account.report()["sets"], ends_by_steps=True)
    assert [before[0], before[1] + later.train(), later.train()] == epochs


@pytest.mark.parametrize("kind", ["list", "stream", "shuffled loader", "stream with workers"])
def test_a_loop_over_epochs_passes_through_a_completed_one_in_one_step(kind):
    earlier = Loop(kind, 1)
    earlier.train()
    second = earlier.train(2)
    later, steps = Loop(kind, 1, earlier.account.report()["sets"]), []
    later.train(on_step=steps.append)
    assert steps == [1]
    whole = Loop(kind, 1)
    assert second + later.train() == [whole.train(), whole.train()][1]


@pytest.mark.parametrize("kind", KINDS)
def test_a_survivor_trains_on_the_rest_of_a_lost_share(kind):
    lost, survivor, other = Loop(kind, 2), Loop(kind, 0), Loop(kind, 1)
    seen = lost.train(2)

    def take_over(step):
        if step == 3:
            survivor.account.deal = deal_of([0, 2], lost.account.report()["sets"])

    # Workers may have drawn all of the first epoch by then, so that the second has the rest.
    seen += survivor.train(on_step=take_over) + survivor.train() + other.train() + other.train()
    assert sorted(seen) == sorted(2 * list(range(SIZE)))


@pytest.mark.parametrize("split_one", [split, split_arrays])
@pytest.mark.parametrize("create", [lambda: iter(range(SIZE)), lambda: set(range(SIZE)), lambda: np.arange(SIZE)])
def test_iterators_streams_and_arrays_resume_and_take_over_in_every_client(split_one, create):
    def run(account, steps=None):
        seen = []
        for each in itertools.islice(split_one(create(), account.shard, 3, 0, account), steps):
            seen.append(int(each))
            account.after_step()
        return seen

    accounts = [SplitData(shard, deal_of([shard]), True, False) for shard in range(3)]
    seen = [each for account, steps in zip(accounts, (4, None, 7)) for each in run(account, steps)]
    sets = [entry for account in accounts for entry in account.report()["sets"]]
    seen += run(SplitData(0, deal_of([0, 2], sets), True, False))
    assert sorted(seen) == list(range(SIZE))


def test_zipped_shares_stay_paired_when_they_take_over_a_share():
    account = SplitData(0, deal_of([0]), False, False)
    splitter, pairs = Splitter(split_arrays, 0, 3, account), []
    inputs, labels = (splitter.split(np.arange(SIZE), (), 0) for _ in range(2))
    for _ in range(2):
        for pair in zip(inputs, labels):
            pairs.append(pair)
            account.after_step()
            account.deal = deal_of([0, 1, 2]) if len(pairs) == 5 else account.deal
    assert sorted(pairs) == sorted(2 * [(index, index) for index in range(SIZE)])


def test_a_resumed_loop_that_cycles_over_its_share_gets_all_of_it():
    earlier = Loop("list", 1)
    earlier.train(9)
    later = Loop("list", 1, earlier.account.report()["sets"], ends_by_steps=True)
    assert list(itertools.islice(itertools.cycle(later.share), 34)) == 2 * Loop("list", 1).train()


@pytest.mark.parametrize("split_one", [split, split_arrays])
def test_shares_are_those_of_the_typescript_client(split_one):
    """test/api/split.test.ts has the same numbers."""
    share = split_one(list(range(SIZE)), 1, 3, 7)
    assert [list(share)[:4], list(share)[:4]] == [[17, 24, 34, 49], [0, 25, 31, 17]]
    stream = split_one(set(range(SIZE)), 1, 3, 0)
    assert [list(stream)[:2], list(stream)[:2]] == [[1, 4], [0, 3]]


def one_epoch(options, on_step):
    loader = DataLoader(TensorDataset(torch.arange(3200)), batch_size=8, shuffle=True)
    model, seen, rates = mlp(), [], []
    optimizer = sgd(model)
    swarm = murmuration.join(model, optimizer, loader=loader, **options)
    scheduler = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.01, total_steps=len(loader))
    for (indices,) in loader:
        seen += indices.tolist()
        rates.append(optimizer.param_groups[0]["lr"])
        train(model, optimizer, 1, swarm.shard)
        scheduler.step()
        on_step(swarm, seen)
    return swarm, seen, rates


def crash(send, options):
    def on_step(swarm, seen):
        if swarm.steps == 20:
            send(seen)
            os.kill(os.getpid(), signal.SIGKILL)

    one_epoch(options, on_step)


def test_a_survivor_finishes_the_epoch_of_a_killed_peer_and_its_own_schedule():
    first, second = places(2)
    lost = []

    def await_crash(swarm, _):
        if swarm.steps == 20:
            lost.extend(receive())
            process.join()

    with in_process(crash, second, context=FORK) as (process, receive):
        swarm, seen, rates = one_epoch(first, lambda *each: await_crash(*each) or await_deal(*each))
    assert swarm.finish()["complete"]
    assert {*seen, *lost} == set(range(3200))
    assert len(seen) == len(set(seen))
    assert rates[-1] < 1e-5 < rates[-30]


def await_deal(swarm, _):
    """The killed peer's sidecar takes a moment to leave, and this loop could end within that."""
    if swarm.steps > 20 and len(swarm._syncs.data.deal["lanes"]) == LANES:
        time.sleep(0.2)


@pytest.mark.parametrize("is_fixed", [False, True], ids=["lost after the others' last step", "fixed share"])
def test_finish_raises_if_nobody_can_train_on_the_rest_of_a_share(is_fixed):
    has_trained = threading.Event()

    def peer(options):
        model, data = mlp(), list(range(200))
        optimizer = sgd(model)
        swarm = murmuration.join(model, optimizer, **options)
        for _ in itertools.islice(
            swarm.split(data, data)[0] if is_fixed else swarm.split(data), 100 - 80 * swarm.shard
        ):
            train(model, optimizer, 1, swarm.shard)
        if swarm.shard == 1:
            has_trained.wait()
            return swarm.leave()
        has_trained.set()
        with pytest.raises(MurmurationError, match=r"lacks .* of shard 1") as raised:
            swarm.finish()
        return raised.value.code

    assert in_threads(peer, places(2)) == ["SWARM_INCOMPLETE", None]


def test_peers_that_read_a_stream_with_different_numbers_of_workers_are_refused():
    def peer(workers, options):
        loader = DataLoader(Stream(), 4, num_workers=workers)
        return outcome_of(lambda: murmuration.join(mlp(), loader=loader, **options).finish())

    assert all("the number of workers" in each for each in in_threads(peer, (0, 2), places(2)))


@pytest.mark.parametrize("kind", ["list", "stream", "shuffled loader", "stream with workers"])
def test_an_evaluation_in_the_middle_of_an_epoch_changes_no_epoch(kind):
    whole, loop, evaluated = Loop(kind, 1), Loop(kind, 1), []
    epochs = [loop.train(on_step=lambda step: step == 2 and evaluated.append(samples_of(loop.share))) for _ in range(2)]
    assert epochs == [whole.train(), whole.train()]
    assert min(map(len, evaluated)) >= SIZE // 3


def test_an_iterator_that_the_loop_has_kept_after_a_look_does_not_stop_the_account():
    loop = Loop("shuffled loader", 0)
    kept = iter(loop.share)
    next(kept)
    loop.account.deal = deal_of([0, 1, 2])
    assert sorted(loop.train()) == list(range(SIZE))


def test_the_rest_of_a_lost_share_does_not_include_the_passes_of_evaluations():
    lost, survivor = Loop("shuffled loader", 2), Loop("shuffled loader", 0)
    seen = lost.train(2) + survivor.train()
    survivor.account.deal = deal_of([0, 2], lost.account.report()["sets"])
    samples_of(survivor.share)
    assert len(seen + survivor.train()) == 2 * (17 + 16)


def test_a_loop_that_breaks_at_the_length_of_its_loader_still_reaches_a_lost_share():
    whole, survivor = Loop("list", 0), Loop("list", 0)
    whole.account.deal = survivor.account.deal = deal_of([0, 2])
    assert survivor.train(17) + survivor.train(16) == whole.train()


def test_a_peer_that_returns_has_the_learning_rate_of_the_others(tmp_path):
    first, second = places(2)
    has_left, has_returned = threading.Event(), threading.Event()

    def stay():
        def on_step(swarm, _):
            if swarm.steps == 20:
                has_left.wait()
            if swarm.steps == 200:
                swarm._flush()
                may_return.set()
                has_returned.wait()
                progress.append(swarm.progress)
            if swarm.steps < 200:
                await_deal(swarm, _)

        return one_epoch(first, on_step)

    def leave_and_return():
        def leave(swarm, seen):
            if swarm.steps == 20:
                before.extend(seen)
                swarm.leave()
                has_left.set()
                raise InterruptedError

        with pytest.raises(InterruptedError):
            one_epoch({**second, "state": tmp_path}, leave)
        may_return.wait()
        return one_epoch({**second, "state": tmp_path}, lambda *_: has_returned.set())

    may_return, before, progress = threading.Event(), [], []
    (stayed, seen, rates), (returned, later, later_rates) = in_threads(lambda run: run(), [stay, leave_and_return])
    assert all(each["complete"] for each in finish_all([stayed, returned]))
    assert {*seen, *before, *later} == set(range(3200))
    assert 100 < progress[0] < 130
    assert later_rates[1] == pytest.approx(rates[200], rel=0.1)
    assert max(rates[-1], later_rates[-1]) < 1e-4
