"""Weights that all peers load stay as loaded, and other edits remain ordinary changes."""

import threading
import time

import pytest
import torch
from torch import nn

from murmuration._torch.load_detector import REGULAR_EDITS
from murmuration._torch.step_size import StepSize
from murmuration._torch.tracked_model import TrackedModel
from support import finish_all, in_threads, join_all, mlp, state_of, streamed, train


def distance(model, state):
    return torch.cat([(each - state[name]).flatten() for name, each in model.state_dict().items()]).norm().item()


@streamed
def test_a_rollback_on_all_peers_stays_as_loaded():
    models, checkpoint, barrier = [mlp(), mlp()], state_of(mlp(seed=1)), threading.Barrier(2)
    optimizers = [torch.optim.Adam(model.parameters(), lr=0.03) for model in models]
    swarms = join_all(models, optimizers)

    def run(model, optimizer, shard):
        train(model, optimizer, 40, shard)
        barrier.wait()
        jump, distances = distance(model, checkpoint), []
        model.load_state_dict(checkpoint)
        optimizer.param_groups[0]["lr"] = 1e-7
        for _ in range(40):
            train(model, optimizer, 1, shard)
            distances.append(distance(model, checkpoint) / jump)
            time.sleep(0.005)
        return jump, max(distances)

    jumps, distances = zip(*in_threads(run, models, optimizers, range(2)))
    finish_all(swarms)
    assert max(*distances, distance(models[0], checkpoint) / min(jumps)) < 0.02


def swap_and_restore(model, _):
    own = state_of(model)
    model.load_state_dict(mlp(seed=1).state_dict())
    model.load_state_dict(own)


def copy_data(model, step):
    for own, other in zip(model.parameters(), mlp(seed=step).parameters()) if step == 50 else ():
        own.data.copy_(other)


@pytest.mark.parametrize(
    ("edit", "loads"),
    [
        (lambda model, step: step in (0, 50) and model.load_state_dict(mlp(seed=1 + step).state_dict()), 2),
        (copy_data, 1),
        (swap_and_restore, 0),
        (lambda model, step: step > 0 and model[0].weight.data.mul_(0.9999), 0),
        (lambda model, step: step % 5 == 4 and nn.init.normal_(model[0].weight), REGULAR_EDITS - 1),
    ],
    ids=["load_state_dict", "copy", "swap", "weight decay", "regular"],
)
def test_which_edits_count_as_loads(edit, loads):
    model, found = mlp(), 0
    optimizer = torch.optim.Adam(model.parameters(), lr=0.003)
    step_size = StepSize(TrackedModel(model, [optimizer], has_buffers=True), is_enabled=True)
    step_size.after_sync()
    for step in range(100):
        edit(model, step)
        step_size.before_step()
        train(model, optimizer, 1, step)
        step_size.after_step(optimizer)
        found, step_size.loads.has_loaded = found + step_size.loads.has_loaded, False
    assert found == loads
