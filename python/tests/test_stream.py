"""A large model is synced one partition at a time, while the loop trains on."""

import time

import psutil
import pytest
import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

import murmuration
from murmuration._core import node, stream
from support import (
    assert_same_bits,
    finish_all,
    in_process,
    in_threads,
    join_all,
    places,
    state_of,
    streamed,
    wait_until,
)

STEPS = 40


class Large(nn.Module):
    """Has just over 2^23 parameters, in both memory formats."""

    def __init__(self, dtype=torch.float32):
        super().__init__()
        torch.manual_seed(0)
        self.filters = nn.Parameter(torch.randn(512, 512, 3, 3).to(dtype, memory_format=torch.channels_last))
        self.scale = nn.Parameter(torch.ones((), dtype=dtype))
        self.matrix = nn.Parameter(torch.randn(2500, 2500).to(dtype))

    def moved(self):
        """The weights that `pull` changes."""
        return [self.filters.data[::8, ::8], self.matrix.data[::8, ::8]]


def pull(model, swarm, rate=0.05, steps=STEPS):
    for _ in range(steps):
        for weights in model.moved():
            weights.mul_(1 - rate)
        # Without compute between them, rounds would grow to many steps.
        time.sleep(0.05)
        swarm.step()


def test_a_peer_that_takes_no_steps_follows_the_other_and_publishes_no_rounding():
    models = [Large(torch.bfloat16), Large(torch.bfloat16)]
    before = [each.float().norm() for each in models[1].moved()]
    swarms = join_all(models, [None, None])
    # On a busy machine, the planner makes rounds longer, and a pass takes more steps.
    for _ in range(20):
        pull(models[0], swarms[0])
        pull(models[1], swarms[1], rate=0)
        if all(each.float().norm() < 0.7 * norm for each, norm in zip(models[1].moved(), before, strict=True)):
            break
    else:
        pytest.fail("the idle peer has not followed")
    busy, idle = finish_all(swarms)
    assert_same_bits(
        state_of(models[0]) | {"scale": models[0].scale[None]}, state_of(models[1]) | {"scale": models[1].scale[None]}
    )
    assert torch.equal(models[0].matrix[1::8], Large(torch.bfloat16).matrix[1::8])
    assert idle["bytes_sent"] < busy["bytes_sent"]


def pull_and_measure(model, wrapped, options, rate):
    """Returns the steps, and the norms of the moved weights at the start, before `finish`, and after it."""

    def norms():
        return [each.norm().item() for each in model.moved()]

    start = norms()
    with murmuration.join(wrapped, **options) as swarm:
        pull(model, swarm, rate)
        # On busy cores, an idle peer takes those steps before the other has published any.
        while norms() == start and swarm.steps < 20 * STEPS:
            pull(model, swarm, rate, steps=1)
        during = norms()
    return swarm.steps, start, during, norms()


def run_idle_rank(send, rank, store, options):
    dist.init_process_group("gloo", init_method=store.as_uri(), rank=rank, world_size=2)
    model = Large()
    sizes, broadcast = [], dist.broadcast
    wrapped = DistributedDataParallel(model)
    dist.broadcast = lambda tensor, **options: (sizes.append(tensor.numel()), broadcast(tensor, **options))
    steps, *norms = pull_and_measure(model, wrapped, options, rate=0)
    # The whole model crosses at the start and at the end, and perhaps once for the guard's first step.
    assert sum(sizes) < (3 + steps / 6) * sum(each.numel() for each in model.parameters())
    send(norms)


def test_all_ranks_of_a_ddp_group_receive_the_stream(tmp_path):
    alone, group = places(2)
    model = Large()
    with (
        in_process(run_idle_rank, 0, tmp_path / "store", group) as (_, first),
        in_process(run_idle_rank, 1, tmp_path / "store", group) as (_, second),
    ):
        *_, final = pull_and_measure(model, model, alone, rate=0.05)
        start, during, end = first()
        assert second() == [start, during, end]
    assert during != start
    assert end == pytest.approx(final)


def test_weights_that_all_peers_load_before_the_first_pass_has_ended_are_final():
    models = [Large(), Large()]
    swarms = join_all(models, [None, None])
    in_threads(lambda model, swarm: pull(model, swarm, rate=0.001, steps=4), models, swarms)
    for model in models:
        for parameter in model.parameters():
            # Without an optimizer, the guard would take weights with a much larger norm for a bad step.
            parameter.data.fill_(0.5)
    finish_all(swarms)
    assert (models[0].matrix - 0.5).abs().max() < 0.1


def test_a_peer_alone_trains_as_without_a_swarm_and_waits_for_a_sync_only_once_its_partition_is_due_again():
    model = Large()
    expected = [each * 0.95**STEPS for each in model.moved()]
    with murmuration.join(model) as swarm:
        # Steps on a few rows would make the model a sparse table, whose loop does wait.
        pull(model, swarm, rate=0, steps=10)
        while swarm._syncs.unsynced_steps > 0 or swarm._syncs.plan["partition"] is None:
            pull(model, swarm, rate=0, steps=1)
        sidecar = psutil.Process(swarm._syncs.peer.sidecar.pid)
        sidecar.suspend()
        try:
            # The sync that has just begun cannot end, and the next step returns all the same.
            in_threads(murmuration.Swarm.step, [swarm])
            assert swarm._syncs.has_jobs
        finally:
            sidecar.resume()
        pull(model, swarm)
        swarm.log(loss=1.0)
    torch.testing.assert_close(model.moved(), expected, rtol=0, atol=0.01)


@streamed
def test_after_a_late_sync_the_loop_gets_its_updates_without_the_sidecar(monkeypatch):
    monkeypatch.setattr(stream, "LARGE_PARTITION", 0)
    models = [nn.ParameterList([torch.ones(64, 64)]) for _ in range(2)]
    busy, idle = swarms = join_all(models, [None, None])
    sidecar = psutil.Process(idle._syncs.peer.sidecar.pid)

    def has_followed():
        models[0][0].data.mul_(0.9).add_(0.2)
        busy.step()
        idle._syncs.peer.stream.wait_until_idle()
        # The first syncs may cover the whole model.
        if busy.steps > 4:
            sidecar.suspend()
        try:
            # The plan has one step per sync.
            in_threads(idle._syncs.advance, [2])
        finally:
            sidecar.resume()
        return busy.steps >= STEPS and models[1][0].mean() > 1.1

    wait_until(has_followed)
    finish_all(swarms)
    assert torch.equal(models[0][0], models[1][0])
    assert models[1][0].max() < 2.1


def test_a_sidecar_with_a_pool_agrees_with_one_without(monkeypatch):
    *program, script = node.command_of("sidecar.mjs")
    cores = "import os from 'os'; import m from 'module'; os.availableParallelism = () => %d; m.syncBuiltinESMExports()"
    commands = [[*program, "--import", f"data:text/javascript,{cores % count}", script] for count in (8, 1)]
    monkeypatch.setattr(node, "command_of", lambda _: commands.pop())
    models = [nn.ParameterList([torch.ones(2**12, 2**12)]) for _ in range(2)]
    swarms = join_all(models, [None, None])
    threads = [psutil.Process(swarm._syncs.peer.sidecar.pid).num_threads() for swarm in swarms]

    def error_of(model):
        """How far the rows of both peers are from their goal."""
        return max((model[0].data[shard::64] - 2).abs().max() for shard in range(2))

    def train(model, swarm):
        # On a busy machine, passes take more steps and the closing ones run out of time, so wait for the rows here.
        while max(map(error_of, models)) > 0.1:
            # The rows move toward 2. Rows that only shrink would count as weight decay, which is averaged.
            model[0].data[swarm.shard :: 64].mul_(0.9).add_(0.2)
            time.sleep(0.1)
            swarm.step()

    in_threads(train, models, swarms)
    assert all(swarm._syncs.streamed_entries > models[0][0].numel() for swarm in swarms)
    finish_all(swarms)
    assert threads[0] != threads[1]
    assert torch.equal(models[0][0], models[1][0])
    assert error_of(models[0]) < 0.2
