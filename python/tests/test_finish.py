"""`finish` keeps what the peers of a streamed model have learned."""

import time

import pytest
import torch
from torch import nn

from support import assert_same_bits, faults_in, finish_all, in_threads, join_all, loss_of, mlp, sgd, state_of, train


def train_slowly(step, steps):
    for index in range(steps):
        step(index)
        # Without compute between them, rounds would grow to many steps.
        time.sleep(0.01)


@pytest.mark.parametrize("steps", [20, 150])
def test_a_model_that_is_mostly_unused_ends_as_good_as_its_replicas(steps):
    models = [mlp(hidden=256) for _ in range(2)]
    for model in models:
        model.unused = torch.nn.Parameter(torch.zeros(2**23))
    optimizers = [torch.optim.SGD(each.parameters(), 0.02 / steps) for each in models]
    swarms = join_all(models, optimizers)
    untrained = loss_of(models[0], -1).item()

    def run(model, optimizer, swarm):
        def step(index):
            optimizer.zero_grad()
            loss_of(model, 1000 * swarm.shard + index).backward()
            optimizer.step()

        train_slowly(step, steps)
        return untrained - loss_of(model, -1).item()

    learned = in_threads(run, models, optimizers, swarms)
    summaries = finish_all(swarms)
    assert_same_bits(state_of(models[0]), state_of(models[1]))
    # The peers average these steps, so they learn as much as one machine. A replica can only seem to be ahead of that:
    # until its partition's sync returns, it holds all of its own change, and the other peer's half as well.
    alone = mlp(hidden=256)
    train(alone, sgd(alone, 0.02 / steps), steps)
    expected = min(*learned, untrained - loss_of(alone, -1).item())
    assert untrained - loss_of(models[0], -1).item() > 0.95 * expected > 0
    assert [(each["unpublished"] < 0.05, faults_in(each)) for each in summaries] == [(True, [])] * 2


def test_rows_that_are_seen_once_end_better_than_on_one_peer_alone():
    rows, steps = 2**17 + 1024, 100
    generator = torch.Generator().manual_seed(0)
    target, order = 0.1 * torch.randn(rows, 64, generator=generator), torch.randperm(rows, generator=generator)
    tables = [nn.Embedding.from_pretrained(torch.zeros(rows, 64), freeze=False, sparse=True) for _ in range(2)]
    optimizers = [torch.optim.SGD(each.parameters(), 0.5) for each in tables]
    swarms = join_all(tables, optimizers)

    def run(table, optimizer, swarm):
        batches = order[swarm.shard :: 2].chunk(steps)

        def step(index):
            optimizer.zero_grad()
            (table(batches[index]) - target[batches[index]]).square().sum().backward()
            optimizer.step()

        train_slowly(step, steps)

    in_threads(run, tables, optimizers, swarms)
    finish_all(swarms)
    # One peer alone learns its half of the rows exactly, and nothing of the other, which leaves 0.5.
    assert (tables[0].weight - target).square().sum() / target.square().sum() < 0.3
