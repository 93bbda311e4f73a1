"""The peers that split a stream compare its first samples, with each other and with their state folders."""

import itertools

import pytest
import torch
from torch.utils.data import DataLoader, IterableDataset

import murmuration
from support import in_threads, in_two_processes, mlp, outcome_of, places, sgd, train


class Tokens(IterableDataset):
    """It can be read only once, and its inputs are augmented."""

    def __init__(self, seed):
        self.order = iter(torch.randperm(64, generator=torch.Generator().manual_seed(seed)))

    def __iter__(self):
        noise = torch.Generator()
        noise.seed()
        return ({"input_ids": each.repeat(3), "image": torch.rand(2, generator=noise)} for each in self.order)


def run(seed, place, workers=0):
    """Returns the warnings or the refusal, and the samples that were trained on."""
    model, loader, seen = mlp(), DataLoader(Tokens(seed), 8, num_workers=workers), []

    def loop():
        swarm = murmuration.join(model, optimizer := sgd(model), loader=loader, **place)
        for batch in loader:
            seen.extend(batch["input_ids"][:, 0].tolist())
            train(model, optimizer, 1, swarm.shard)
        return swarm.finish()

    return outcome_of(loop), seen


def run_with_worker(send, place):
    send(run(place.get("shard", 0), place, workers=1)[0])


def test_peers_with_streams_in_another_order_are_refused():
    assert all("the first samples of its stream" in each for each in in_two_processes(run_with_worker))


def test_the_same_stream_loses_no_sample():
    outcomes, seen = zip(*in_threads(run, [0, 0], places(2)), strict=True)
    assert outcomes == ([], [])
    assert sorted(seen[0] + seen[1]) == list(range(64))


def test_a_state_folder_resumes_only_on_its_stream(tmp_path):
    def take_steps(seed, place):
        model, loader = mlp(), DataLoader(Tokens(seed), 8)
        state = tmp_path / str(place.get("shard", 0))
        swarm = murmuration.join(model, optimizer := sgd(model), loader=loader, state=state, **place)
        for _ in itertools.islice(loader, 2):
            train(model, optimizer, 1, swarm.shard)
        swarm._flush()
        swarm.leave()
        return swarm.steps

    def refuse(place):
        with pytest.raises(murmuration.MurmurationError, match=r"holds a run on other data .*first samples"):
            take_steps(1, place)

    in_threads(take_steps, [0, 0], places(2))
    in_threads(refuse, places(2))
    assert in_threads(take_steps, [0, 0], places(2)) == [4, 4]
