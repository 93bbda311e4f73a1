"""A state folder is not resumed on other data."""

import shutil

import numpy as np
import pytest
import torch
from torch.utils.data import DataLoader, Subset, SubsetRandomSampler, TensorDataset

import murmuration
from murmuration import MurmurationError
from murmuration._arrays.row_sketch import sketch_of_rows
from murmuration._core.data_record import TOLERANCE, DataRecord
from murmuration._torch.data.data_sketch import sketch_of
from support import ROOT, in_threads, mlp, places, sgd, train

X, Y = torch.arange(64.0)[:, None].sin(), torch.arange(64) % 7
DATA = TensorDataset(X, Y)


class Augmented(TensorDataset):
    def __getitem__(self, index):
        inputs, label = super().__getitem__(index)
        return inputs + torch.randn(1), label


def run(folder, *splits, steps=4, **options):
    """Splits each data in turn, trains after each, and returns the first step."""
    model = mlp()
    optimizer = sgd(model)
    swarm = murmuration.join(model, optimizer, state=folder, **options)
    first = swarm.steps
    for each in splits or [None]:
        if each is not None:
            swarm.split(each)
        train(model, optimizer, steps)
    swarm._flush()
    swarm.leave()
    return first


def test_other_data_is_refused_and_the_run_is_kept(tmp_path):
    run(tmp_path, loader=DataLoader(DATA, 8))
    with pytest.raises(MurmurationError, match=r"other data \(the difference is in the labels\).*data.json") as raised:
        run(tmp_path, loader=DataLoader(TensorDataset(X, 6 - Y), 8))
    assert raised.value.code == "STATE_UNUSABLE"
    with pytest.raises(MurmurationError, match="it had 64 samples, and this data has 60"):
        run(tmp_path, TensorDataset(X[:60], Y[:60]))
    assert run(tmp_path, loader=DataLoader(DATA, 4, shuffle=True)) == 4
    (tmp_path / "data.json").unlink()
    assert run(tmp_path, TensorDataset(X[:60], Y[:60])) == 8


def test_a_script_may_skip_a_phase_or_continue_on_other_data_with_its_step(tmp_path):
    second, third = Subset(DATA, range(30)), Subset(DATA, range(20))
    run(tmp_path, DATA, second)
    assert run(tmp_path, second) == 8
    assert run(tmp_path, third, step=12) == 12
    assert run(tmp_path, range(16, 100), third) == 16


def test_the_number_of_peers_is_no_part_of_the_data(tmp_path):
    def peer(place, shard):
        loader = DataLoader(DATA, 8, sampler=SubsetRandomSampler(range(0, 64, 2)))
        return run(tmp_path / str(shard), loader=loader, **place)

    peer({}, 0)
    assert in_threads(peer, places(2), range(2))[0] == 4


@pytest.mark.parametrize(
    ("before", "after", "ranks", "difference"),
    [
        (DATA, TensorDataset(-X, Y), 1, "the inputs"),
        (DATA, Augmented(X, Y), 1, None),
        (DATA, TensorDataset(X.flip(0), Y.flip(0)), 1, "the inputs and in the labels"),
        (Subset(DATA, range(8)), Subset(DATA, range(7, 15)), 1, "the indices of its subset and in the inputs"),
        (TensorDataset(X, X.repeat(1, 4)), TensorDataset(X, -X.repeat(1, 4)), 1, "the labels"),
        (DATA, Subset(DATA, range(32)), 2, None),
    ],
    ids=["other inputs", "augmented", "reordered", "another subset", "other boxes", "more ranks"],
)
def test_only_an_exact_difference_is_refused(before, after, ranks, difference, tmp_path):
    def add(data, is_restored, ranks):
        record = DataRecord({"folder": tmp_path, "isRestored": is_restored}, ranks, has_own_checkpoint=False)
        record.add(data, len(data), lambda: sketch_of(data))
        record.file.count(1)
        record.file.save()

    add(before, False, 1)
    if difference is not None:
        with pytest.raises(MurmurationError, match=rf"\(the difference is in {difference}\)"):
            add(after, True, ranks)
    add(after, difference is None, ranks)


def test_the_released_record_still_knows_its_data(tmp_path):
    shutil.copy(ROOT / "test/released/own-loop-data-1/data.json", tmp_path)

    def add(data):
        DataRecord({"folder": tmp_path, "isRestored": True}, 1, False).add(data, 64, lambda: sketch_of(data))

    add(DATA)
    with pytest.raises(MurmurationError, match="the difference is in the labels"):
        add(TensorDataset(X, 6 - Y))


def test_the_array_clients_refuse_other_rows_of_the_same_length(tmp_path):
    def resume(labels):
        record = DataRecord({"folder": tmp_path, "isRestored": True}, 1, has_own_checkpoint=False)
        record.add(labels, len(labels), lambda: sketch_of_rows([X.numpy(), labels, None]))
        record.file.count(1)
        record.file.save()

    resume(Y.numpy())
    resume(Y.numpy().astype("float16"))
    with pytest.raises(MurmurationError, match="the difference is in array 2"):
        resume(6 - Y.numpy())


@pytest.mark.parametrize(
    "array_of",
    [np.array, list, lambda texts: np.array([{"text": each} for each in texts])],
    ids=["str", "list", "dict"],
)
def test_the_array_clients_compare_texts_but_not_the_folders_of_files(array_of):
    first, moved, other = (
        sketch_of_rows([array_of([f"{folder}/{index + shift}.png" for index in range(64)])])["fields"][0]
        for folder, shift in (("a", 0), ("b", 0), ("a", 1))
    )
    assert first == moved
    assert np.abs(np.subtract(first, other)).max() > TOLERANCE
