"""What DDP scripts take for granted holds under `join_ddp`, or is refused with the fix."""

import gc
import time
import weakref

import psutil
import pytest
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

import murmuration
from ddp_campaign import MIN_SHARE, Script, draw_script, shares_of
from ddp_support import in_group, weights_of
from murmuration import MurmurationError
from support import faults_in, loss_of, mlp, sgd, streamed, train


def joined():
    model = DistributedDataParallel(mlp())
    optimizer = sgd(model)
    return model, optimizer, murmuration.join_ddp(model, optimizer)


@pytest.mark.parametrize("seed", [1, 2])
def test_a_drawn_script_ends_as_under_ddp(seed):
    assert min(shares_of(draw_script(seed)).values()) >= MIN_SHARE


def test_the_campaign_finds_a_planted_bug():
    actions = ((5, "fall behind"), (130, "save"), (130, "let catch up"))
    script = Script(machines=(0, 0, 0), pauses=(0.002,) * 3, width=0, steps=160, actions=actions)
    assert shares_of(script, is_planted=True)[130] < MIN_SHARE


def test_finish_keeps_the_latest_rows_of_a_table():
    script = Script(width=0, habits=frozenset(["two models"]), actions=((59, "finish"), (139, "finish")))
    assert min(shares_of(script).values()) >= MIN_SHARE


def count_steps_during_a_stall(rank, folder):
    model, optimizer, _ = joined()
    for step in range(100):
        train(model, optimizer, 1, shard=100 * rank + step)
        (folder / f"{rank}-{step}").touch()
        if (rank, step) == (1, 20):
            time.sleep(1)
            lead = len(list(folder.glob("0-*"))) - 21
    dist.barrier()
    return lead if rank == 1 else None


@streamed
def test_no_rank_runs_more_than_a_pass_ahead(tmp_path):
    assert in_group(2, count_steps_during_a_stall, tmp_path)[1] <= 8


def train_without_rank_1(rank, seconds):
    model, optimizer, _ = joined()
    train(model, optimizer, 5, shard=rank)
    dist.barrier()
    if rank == 1:
        return time.sleep(seconds)
    with pytest.raises(RuntimeError) as raised:
        train(model, optimizer, 10_000, shard=rank)
    return str(raised.value)


def test_the_timeout_of_the_script_ends_a_wait():
    # The timeout also limits the join, in which two sidecars start.
    same_machine, _, other_machine = in_group(3, train_without_rank_1, 40, machines=(0, 0, 1), timeout=30)
    assert "Timed out waiting 30000ms" in same_machine
    assert "timeout of the process group" in other_machine or "has ended" in other_machine


def test_a_rank_that_stops_early_by_itself_is_explained():
    assert "all-reduce the score" in in_group(2, train_without_rank_1, 0)[0]


def finish_every_epoch(rank):
    model, optimizer, swarm = joined()
    epochs = []
    for epoch in range(2):
        train(model, optimizer, 20, shard=10 * epoch + rank)
        summary = swarm.finish()
        epochs.append((summary["complete"], faults_in(summary), swarm.steps, weights_of(model)))
    return epochs


def test_the_job_trains_on_together_after_finish():
    first, *others = in_group(3, finish_every_epoch, machines=(0, 0, 1))
    assert all(each == first for each in others)
    assert [each[:3] for each in first] == [(True, [], 20), (True, [], 40)]
    assert first[0][3] != first[1][3]


def end_at_different_steps(rank):
    model, optimizer, swarm = joined()
    for epoch in range(2):
        train(model, optimizer, 10 + 150 * (rank == epoch), shard=rank)
        assert swarm.finish()["complete"]
    return weights_of(model)


def test_a_rank_that_finishes_first_holds_up_no_other():
    first, second = in_group(2, end_at_different_steps)
    assert first == second


def drop_models(rank):
    def sidecars():
        gc.collect()
        return len(psutil.Process().children())

    model, optimizer, swarm = joined()
    train(model, optimizer, 10, shard=rank)
    module = weakref.ref(model.module)
    del model, optimizer
    counts = [sidecars()]
    del swarm
    return [*counts, sidecars(), sidecars(), module()]


def test_a_peer_leaves_once_the_script_has_dropped_its_model_and_its_swarm():
    assert in_group(2, drop_models) == [[1, 0, 0, None]] * 2


def train_two_models(rank):
    results = []
    for as_given in nn.ModuleList, lambda models: models[0].module:
        models = [DistributedDataParallel(mlp(seed)) for seed in range(2)]
        optimizers = [sgd(each) for each in models]
        swarm = murmuration.join_ddp(as_given(models), optimizers)
        for step in range(10):
            for model, optimizer in zip(models, optimizers):
                train(model, optimizer, 1, shard=10 * rank + step)
        gradients = [each.module[0].bias.grad.tolist() for each in models]
        results.append((gradients, faults_in(swarm.finish()), [weights_of(each) for each in models]))
    return results


def test_two_models_are_one_peer_however_they_are_passed():
    for (gradients, *ending), (other_gradients, *other_ending) in zip(*in_group(2, train_two_models)):
        assert all(own != other for own, other in zip(gradients, other_gradients))
        assert ending == other_ending
        assert ending[0] == []


def train_unevenly(rank):
    model, optimizer, swarm = joined()
    try:
        with model.join():
            train(model, optimizer, 10 + 30 * rank, shard=rank)
    except MurmurationError as error:
        return str(error)
    before = loss_of(model.module, 99).item()
    swarm.finish()
    return loss_of(model.module, 99).item() / before


def test_uneven_inputs_work_with_one_rank_per_peer():
    assert max(in_group(2, train_unevenly)) < 1.5


def test_uneven_inputs_are_refused_if_a_machine_has_several_ranks():
    assert all("same number of batches" in each for each in in_group(3, train_unevenly, machines=(0, 0, 1)))
