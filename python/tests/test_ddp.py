"""`join_ddp`, which replaces the all-reduce of a DDP job."""

import copy
import io
import os
import time

import pytest
import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from torch.nn.parallel import DistributedDataParallel

import murmuration
from ddp_support import group_of, in_group, weights_of
from murmuration import MurmurationError
from support import TIMEOUT, assert_agree, loss_of, mlp, sgd, state_of, train


def train_and_finish(rank, check=lambda _: None):
    model = DistributedDataParallel(mlp(seed=rank))
    optimizer = sgd(model, lr=0.01)
    before = loss_of(model.module, 0).item()
    swarm = murmuration.join_ddp(model, optimizer)
    train(model, optimizer, 40, shard=rank)
    check(model)
    ranks = torch.ones(())
    dist.all_reduce(ranks)
    replica, summary = weights_of(model), swarm.finish()
    assert loss_of(model.module, 0) < before / 2
    return (swarm.shard, swarm.peers, swarm.is_main, int(ranks)), replica, summary, weights_of(model)


def assert_can_be_copied(model):
    torch.save(model, file := io.BytesIO())
    copies = [copy.deepcopy(model), torch.optim.swa_utils.AveragedModel(model)]
    assert b"murmuration" not in file.getvalue()
    assert all(weights_of(each) == weights_of(model) for each in copies)


def test_each_rank_of_one_machine_is_a_peer_whose_model_can_be_copied_and_pickled():
    places, replicas, summaries, finals = zip(*in_group(2, train_and_finish, assert_can_be_copied), strict=True)
    assert places == ((0, 2, True, 2), (1, 2, False, 2))
    assert replicas[0] != replicas[1]
    assert finals[0] == finals[1]
    assert_agree(summaries)
    assert all(each["bytes_sent"] > 0 for each in summaries)


@pytest.mark.usefixtures("pinned_plan")
def test_the_ranks_of_a_machine_are_one_peer():
    places, replicas, summaries, finals = zip(*in_group(4, train_and_finish, machines=(0, 0, 1, 1)), strict=True)
    assert places == ((0, 2, True, 4), (0, 2, False, 4), (1, 2, False, 4), (1, 2, False, 4))
    assert replicas[0] == replicas[1] != replicas[2] == replicas[3]
    assert all(each == finals[0] for each in finals)
    assert_agree(summaries)


def join_over_ipv6(rank):
    os.environ["MASTER_ADDR"] = "::1"
    model = DistributedDataParallel(mlp())
    swarm = murmuration.join_ddp(model, optimizer := sgd(model))
    train(model, optimizer, 10, shard=rank)
    return swarm.addresses, swarm.finish()["complete"]


def test_a_cluster_without_ipv4():
    for addresses, is_complete in in_group(2, join_over_ipv6, machines=(0, 1)):
        assert is_complete
        assert all(each.startswith("/ip6/") for each in addresses)


def ratio_of_changes(rank):
    model = DistributedDataParallel(nn.Linear(1, 2))
    start = model.module.bias.detach().clone()
    swarm = murmuration.join_ddp(model, optimizer := sgd(model, lr=0.001))
    # The first and the last sync are plain averages, so the run needs many others.
    for _ in range(300):
        time.sleep(0.005)
        optimizer.zero_grad()
        (1000 + model(torch.zeros(1)) @ torch.tensor([2.0, 1.0] if rank == 2 else [1.0, 2.0])).backward()
        optimizer.step()
    swarm.finish()
    first, second = (model.module.bias - start).tolist()
    return first / second


def test_machines_count_by_their_ranks():
    assert in_group(3, ratio_of_changes, machines=(0, 0, 1))[0] == pytest.approx(4 / 5, abs=0.1)


def rate_factor(rank, create_optimizer, rate, has_batch_norm, loss_scale):
    model = DistributedDataParallel(nn.Sequential(*mlp(), *([nn.BatchNorm1d(1)] if has_batch_norm else [])))
    optimizer = create_optimizer(model.parameters(), lr=rate)
    swarm = murmuration.join_ddp(model, optimizer)
    used = []
    optimizer.register_step_pre_hook(lambda *_: used.append(optimizer.param_groups[0]["lr"]))
    (loss_scale * loss_of(model, rank)).backward()
    for each in model.parameters():
        each.grad /= loss_scale
    optimizer.step()
    swarm.leave()
    assert optimizer.param_groups[0]["lr"] == rate
    return used[0] / rate


def rate_factors(rank):
    adam, plain = torch.optim.AdamW, torch.optim.SGD
    cases = [(adam, 0.01, False, 1), (plain, 0.01, False, 1), (plain, 0.01, True, 1), (plain, 5, False, 1024)]
    return [rate_factor(rank, *each) for each in cases]


def test_the_learning_rate_is_that_of_the_combined_batch():
    assert in_group(2, rate_factors)[0] == pytest.approx([2**0.25, 1, 2**-0.5, 0.5])


def end_without_finish(rank, ending, folder):
    os.dup2(os.open(folder / str(rank), os.O_WRONLY | os.O_CREAT), 2)
    model = DistributedDataParallel(mlp())
    optimizer, start = sgd(model), state_of(model)
    swarm = murmuration.join_ddp(model, optimizer)
    train(model, optimizer, 20, shard=rank)
    dist.barrier()
    if ending == "leave":
        swarm.leave()
    elif ending == "load":
        model.load_state_dict(start)
    dist.destroy_process_group()


@pytest.mark.parametrize("ending", ["exit", "leave", "load"])
def test_a_job_that_ends_with_replicas_by_mistake_fails(ending, tmp_path):
    with group_of(2, end_without_finish, ending, tmp_path) as ranks:
        for process, _ in ranks:
            process.join(TIMEOUT)
        assert [process.exitcode for process, _ in ranks] == [int(ending == "exit"), 0]
    errors = [(tmp_path / str(rank)).read_text() for rank in range(2)]
    assert ["call swarm.finish() on all ranks" in each for each in errors] == [ending == "exit", False]


def refusals(_):
    def message_of(model):
        with pytest.raises(MurmurationError) as raised:
            murmuration.join_ddp(model, sgd(model))
        return str(raised.value)

    hooked, synced = DistributedDataParallel(mlp()), DistributedDataParallel(mlp())
    hooked.register_comm_hook(None, default_hooks.fp16_compress_hook)
    # DDP refuses to wrap this layer on a CPU.
    synced.module.append(nn.SyncBatchNorm(1))
    messages = [message_of(each) for each in (mlp(), hooked, synced)]
    with torch._dynamo.config.patch(optimize_ddp="python_reducer"):
        messages.append(message_of(DistributedDataParallel(mlp())))
    for name in "MURMUR_PEERS", "MURMUR_SIMULATOR":
        os.environ[name] = "2"
        messages.append(message_of(synced))
    return messages


def test_what_cannot_work_is_refused_with_the_fix():
    fixes = [
        "wrap it first",
        "remove that hook",
        "use plain batch norm",
        "optimize_ddp",
        "unset it",
        "start the script with torchrun",
    ]
    for message, fix in zip(in_group(2, refusals)[0], fixes, strict=True):
        assert fix in message


def join_alone(_):
    return murmuration.join(DistributedDataParallel(mlp())).finish()["warnings"]


def test_a_lone_group_that_calls_join_is_warned():
    assert "GROUP_ALONE" in in_group(2, join_alone)[0]
