"""The peers that split a stream compare its first samples, with each other and with their state folders."""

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


def test_the_same_stream_loses_no_sample_and_another_one_does_not_resume_it(tmp_path):
    def with_state():
        return [{**place, "state": tmp_path / str(shard)} for shard, place in enumerate(places(2))]

    def resume(place):
        with pytest.raises(murmuration.MurmurationError, match="holds a run on other data .*first samples"):
            model, loader = mlp(), DataLoader(Tokens(1), 8)
            murmuration.join(model, optimizer := sgd(model), loader=loader, **place)
            for _ in [*loader, None]:
                train(model, optimizer, 1)

    outcomes, seen = zip(*in_threads(run, [0, 0], with_state()), strict=True)
    assert outcomes == ([], [])
    assert sorted(seen[0] + seen[1]) == list(range(64))
    in_threads(resume, with_state())
