"""Every kind of data is dealt to the peers in full, without overlap, and anew in each epoch."""

import random

import datasets
import pytest
import torch
from accelerate import data_loader
from torch.utils.data import (
    BatchSampler,
    DataLoader,
    DistributedSampler,
    IterableDataset,
    RandomSampler,
    Sampler,
    SubsetRandomSampler,
    WeightedRandomSampler,
    get_worker_info,
)

import murmuration
from murmuration._torch.data.sampler import CyclingShardSampler
from murmuration._torch.data.split import cycle_loader, split
from support import finish_all, in_threads, mlp, places, sgd, train

SIZE = 50


class Stream(IterableDataset):
    def __iter__(self):
        worker = get_worker_info()
        return iter(range(SIZE) if worker is None else range(worker.id, SIZE, worker.num_workers))


class Pairs(Sampler):
    """Yields 2k and 2k + 1 together, in an order from Python's global generator."""

    def __len__(self):
        return SIZE

    def __iter__(self):
        return (2 * pair + half for pair in random.sample(range(SIZE // 2), SIZE // 2) for half in (0, 1))


class PairBatches(Sampler):
    def __iter__(self):
        return ([2 * pair, 2 * pair + 1] for pair in torch.randperm(SIZE // 2).tolist())


class Repeated:
    def __init__(self, sampler):
        self.sampler = sampler

    def __iter__(self):
        while True:
            yield from self.sampler


class MultiEpochLoader(DataLoader):
    """Keeps one iterator for all epochs, as timm's does."""

    def __init__(self):
        super().__init__(range(SIZE), 4, shuffle=True)
        vars(self).update(batch_sampler=Repeated(self.batch_sampler), iterator=None)

    def __iter__(self):
        self.iterator = super().__iter__() if self.iterator is None else self.iterator
        return (next(self.iterator) for _ in range(len(self.batch_sampler.sampler)))


DATA = {
    "one iterator": MultiEpochLoader,
    "list": lambda: list(range(SIZE)),
    "tensor": lambda: torch.arange(SIZE),
    "stream": Stream,
    "datasets": lambda: datasets.Dataset.from_dict({"x": range(SIZE)}),
    "shuffled datasets stream": lambda: DATA["datasets"]().to_iterable_dataset(num_shards=6).shuffle(seed=1),
    "loader": lambda: DataLoader(range(SIZE), 4),
    "shuffled loader": lambda: DataLoader(range(SIZE), 4, shuffle=True),
    "own generator": lambda: DataLoader(range(SIZE), 4, shuffle=True, generator=torch.Generator().manual_seed(seed())),
    "no batches": lambda: DataLoader(range(SIZE), None, shuffle=True),
    "subset": lambda: DataLoader(range(99), 4, sampler=SubsetRandomSampler(range(SIZE))),
    "weighted": lambda: DataLoader(range(SIZE), 4, sampler=WeightedRandomSampler([1] * SIZE, SIZE, replacement=False)),
    "custom sampler": lambda: DataLoader(range(SIZE), 4, sampler=Pairs()),
    "custom batch sampler": lambda: DataLoader(range(SIZE), batch_sampler=PairBatches()),
    "batches as indices": lambda: DataLoader(
        torch.arange(SIZE), None, sampler=BatchSampler(RandomSampler(range(SIZE)), 4, False)
    ),
    "persistent workers": lambda: DataLoader(range(SIZE), 4, shuffle=True, num_workers=2, persistent_workers=True),
    "stream with workers": lambda: DataLoader(Stream(), 4, num_workers=2),
    "accelerate": lambda: data_loader.prepare_data_loader(DataLoader(range(SIZE), 4, shuffle=True), None, 1, 0),
}


def seed():
    return random.getrandbits(32)


def samples_of(data):
    items = (item["x"] if isinstance(item, dict) else item for item in data)
    return [sample for item in items for sample in torch.as_tensor(item).reshape(-1).tolist()]


@pytest.mark.parametrize("kind", DATA)
def test_shares_are_disjoint_complete_and_change_with_the_epoch(kind):
    epochs = [[], []]
    for shard in range(3):
        # The peers have seeds of their own.
        random.seed(shard)
        torch.manual_seed(shard)
        data = DATA[kind]()
        share = split(data, shard, 3, seed=0)
        for epoch in epochs:
            epoch.append(samples_of(share))
        assert sorted(samples_of(data)) == list(range(SIZE))
    for epoch in epochs:
        assert sorted(sample for share in epoch for sample in share) == list(range(SIZE))
        assert min(map(len, epoch)) > SIZE / 5
    assert all(set(first) != set(second) for first, second in zip(*epochs, strict=True))


@pytest.mark.parametrize("kind", ["list", "loader", "shuffled loader", "custom sampler", "accelerate"])
def test_a_share_has_its_stated_length_in_every_epoch(kind):
    for shard in range(3):
        share = split(DATA[kind](), shard, 3, seed=0)
        assert [sum(1 for _ in share) for _ in range(4)] == [len(share)] * 4


@pytest.mark.parametrize("kind", ["custom sampler", "custom batch sampler"])
def test_batches_of_a_custom_sampler_stay_whole_and_leave_the_global_generators_alone(kind):
    before = random.getstate()
    for batch in split(DATA[kind](), 1, 3, seed=0):
        assert torch.equal(batch[::2] + 1, batch[1::2])
    assert random.getstate() == before


@pytest.mark.parametrize("kind", ["shuffled loader", "no batches", "custom batch sampler", "stream with workers"])
def test_a_second_split_replaces_the_first(kind):
    once = split(DATA[kind](), 1, 3, seed=0)
    assert samples_of(split(split(DATA[kind](), 0, 2, seed=0), 1, 3, seed=0)) == samples_of(once)


def test_a_loader_that_the_loop_has_split_is_left_alone():
    loader = DataLoader(range(SIZE), 4, sampler=DistributedSampler(range(SIZE), num_replicas=2, rank=1))
    assert samples_of(split(loader, 1, 2, seed=0)) == samples_of(loader)


def test_set_epoch_works_on_the_share_and_on_the_original_sampler():
    def epochs(set_epoch):
        sampler = shuffled(SIZE)
        share = split(DataLoader(range(SIZE), 4, sampler=sampler), 1, 2, seed=0)
        set_epoch(sampler, share.sampler)
        return [samples_of(share) for _ in range(3)]

    expected = epochs(lambda *_: None)[2]
    assert epochs(lambda original, _: original.set_epoch(2))[0] == expected
    assert epochs(lambda _, share: share.set_epoch(2))[0] == expected


def test_a_share_of_a_tensor_can_be_indexed_in_batches():
    share = split(torch.arange(SIZE), 1, 3, seed=0)
    assert share[torch.tensor([2, 0])].tolist() == [share[2], share[0]]
    assert split(list(range(SIZE)), 1, 3, seed=0)[:2] == share[:2].tolist()


def test_a_loader_with_an_iterator_of_its_own_is_refused():
    loader = DATA["loader"]()
    loader.iterator = iter(loader)
    with pytest.raises(TypeError, match=r"create it from swarm\.split\(dataset\)"):
        split(loader, 0, 2, seed=0)


def test_an_iterator_and_data_that_cannot_be_split():
    assert list(split((k for k in range(7)), 1, 3, seed=0)) == [1, 4]
    with pytest.raises(TypeError, match="but got dict"):
        split({"train": [1, 2]}, 0, 2, seed=0)


def test_join_splits_a_loader_in_place_and_speeds_up_a_schedule_for_all_of_it(caplog):
    def peer(place):
        model, loader = mlp(), DataLoader(range(SIZE), 4, shuffle=True)
        optimizer = sgd(model)
        scheduler = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.1, epochs=2, steps_per_epoch=len(loader))
        swarm = murmuration.join(model, optimizer, loader=loader, scheduler=scheduler, **place)
        for _ in range(2):
            train(model, optimizer, 1, swarm.shard)
            scheduler.step()
        return swarm, samples_of(loader)

    swarms, shares = zip(*in_threads(peer, places(2)), strict=True)
    assert sorted(shares[0] + shares[1]) == list(range(SIZE))
    assert "plans 26 steps, but an epoch now has 7 batches instead of 13" in caplog.text
    finish_all(swarms)


def shuffled(length):
    return DistributedSampler(range(length), num_replicas=1, rank=0)


def test_cycling_peers_get_the_samples_of_ddp_ranks():
    for shard in range(4):
        expected = list(DistributedSampler(range(20), num_replicas=4, rank=shard))
        assert list(CyclingShardSampler(shuffled(20), shard, 4))[:5] == expected


@pytest.mark.parametrize(("length", "peers"), [(12, 4), (13, 4), (2, 5), (7, 1)])
def test_a_cycling_epoch_keeps_its_length_and_an_unshuffled_one_covers_all_data(length, peers):
    for shard in range(peers):
        assert sorted(CyclingShardSampler(range(length), shard, peers)) == list(range(length))


def test_a_cycling_loader_keeps_the_batches_of_a_custom_sampler():
    loader = DATA["custom sampler"]()
    cycle_loader(loader, 1, 2, seed=0)
    batches = list(loader)
    assert len(batches) == 13
    assert all(torch.equal(batch[::2] + 1, batch[1::2]) for batch in batches)


def test_a_split_stream_works_in_workers_that_are_spawned_as_on_macos_and_windows():
    loader = split(
        DataLoader(Stream(), 4, num_workers=1, multiprocessing_context="spawn", persistent_workers=True), 0, 2, 0
    )
    assert sorted(samples_of(loader) + samples_of(loader)) == list(range(SIZE))
