"""The client and its peer share the memory of a sync, on any system."""

import os

import pytest
import torch
from torch import nn

from murmuration._core import node, shared_memory
from murmuration._core.sidecar import Sidecar
from support import finish_all, join_all, streamed

pytestmark = streamed

ROWS = 4001


@pytest.fixture
def requests(monkeypatch):
    sent, send = [], Sidecar.send

    def record(self, op, **fields):
        sent.append({"op": op, **fields})
        send(self, op, **fields)

    monkeypatch.setattr(Sidecar, "send", record)
    return sent


def train_tables(steps=80, after_step=lambda table, step: None):
    """Each peer moves its own rows from 0 to 1. Returns the tables as they were before `finish`, and the final one."""
    tables = [nn.Embedding.from_pretrained(torch.zeros(ROWS, 16), freeze=False, sparse=True) for _ in range(2)]
    optimizers = [torch.optim.SGD(each.parameters(), lr=0.1) for each in tables]
    swarms = join_all(tables, optimizers)
    for step in range(steps):
        for table, optimizer, swarm in zip(tables, optimizers, swarms):
            optimizer.zero_grad()
            (table(torch.arange(swarm.shard, ROWS, 20)) - 1).square().sum().backward()
            optimizer.step()
            after_step(table, step)
            swarm._syncs.peer.stream.wait_until_idle()
    before = [each.weight.detach().clone() for each in tables]
    finish_all(swarms)
    return [*before, tables[0].weight.detach()]


def assert_learned(tables):
    is_trained = torch.arange(ROWS) % 20 < 2
    for table in tables:
        assert (table[is_trained] - 1).abs().max() < 0.05
        assert not table[~is_trained].any()


def test_a_partition_takes_one_request_with_only_the_touched_rows(requests):
    assert_learned(train_tables())
    ops = [each["op"] for each in requests]
    assert {*ops[ops.index("exchange") : ops.index("end")]} <= {"exchange", "collect", "upload", "rate", "observe"}
    assert ops.count("rate") == ops.count("observe") == 2
    assert sum(each.get("region") == "weights" and each["op"] == "upload" for each in requests) == 2
    assert sum(bool(each.get("rows")) for each in requests) > 100


@pytest.mark.parametrize(("is_visible", "steps"), [(True, 60), (False, 170)])
def test_an_edit_of_an_untouched_row_reaches_the_other_peer(is_visible, steps):
    edited = []

    def edit(table, step):
        if step == 30 and not edited:
            edited.append((table.weight.detach() if is_visible else table.weight.data)[10].fill_(0.5))

    assert all(table[10].min() > 0.2 for table in train_tables(steps, edit))


def test_a_pool_works_without_the_addon_and_without_shared_memory(monkeypatch, tmp_path, requests):
    *program, script = node.command_of("sidecar.mjs")
    monkeypatch.setattr(node, "command_of", lambda _: [*program, "--no-addons", script])
    monkeypatch.setenv("MURMUR_THREADS", "2")
    monkeypatch.setattr(shared_memory, "_open_anonymous", lambda: (os.open(tmp_path / "missing", os.O_RDWR), ""))
    monkeypatch.setattr(shared_memory, "SHARED_MEMORY_FOLDER", str(tmp_path / "missing"))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    assert_learned(train_tables())
    assert {os.path.dirname(each["path"]) for each in requests if each["op"] == "map"} == {str(tmp_path)}
    assert not [*tmp_path.glob("murmur-*")]
