import pytest
import torch
from torch.utils.data import ChainDataset, DataLoader, DistributedSampler

from murmuration._sampler import ShardSampler, shard_loader


def shuffled(length):
    return DistributedSampler(range(length), num_replicas=1, rank=0)


def test_peers_get_the_samples_of_ddp_ranks():
    for shard in range(4):
        expected = list(DistributedSampler(range(20), num_replicas=4, rank=shard))
        assert list(ShardSampler(shuffled(20), shard, 4, skip=0))[:5] == expected


@pytest.mark.parametrize(("length", "peers"), [(12, 4), (13, 4), (2, 5), (7, 1)])
def test_an_epoch_keeps_its_length_and_an_unshuffled_one_covers_all_data(length, peers):
    for shard in range(peers):
        assert sorted(ShardSampler(range(length), shard, peers, skip=0)) == list(range(length))


def test_skipping_continues_across_epochs():
    sampler = ShardSampler(shuffled(10), 1, 3, skip=0)
    stream = []
    for epoch in range(3):
        sampler.set_epoch(epoch)
        stream += sampler
    assert list(ShardSampler(shuffled(10), 1, 3, skip=14)) == stream[14:24]


def test_only_a_loader_with_a_sampler_is_sharded():
    loader = DataLoader(range(8), batch_size=2)
    assert shard_loader(loader, 1, 2, skip=0)
    assert torch.equal(next(iter(loader)), torch.tensor([1, 3]))
    assert not shard_loader(DataLoader(ChainDataset([]), batch_size=2), 1, 2, skip=0)
