"""`finish` keeps what the peers of a streamed model have learned."""

import time

import torch

from support import assert_same_bits, faults_in, finish_all, in_threads, join_all, loss_of, mlp, sgd, state_of, train


def test_a_model_that_is_mostly_unused_ends_as_good_as_its_replicas():
    models, steps = [mlp(hidden=256) for _ in range(2)], 20
    for model in models:
        model.unused = torch.nn.Parameter(torch.zeros(2**23))
    optimizers = [torch.optim.SGD(each.parameters(), 0.02 / steps) for each in models]
    swarms = join_all(models, optimizers)
    untrained = loss_of(models[0], -1).item()

    def run(model, optimizer, swarm):
        for step in range(steps):
            optimizer.zero_grad()
            loss_of(model, 1000 * swarm.shard + step).backward()
            optimizer.step()
            # Without compute between them, rounds would grow to many steps.
            time.sleep(0.01)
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
