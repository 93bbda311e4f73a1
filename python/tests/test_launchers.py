"""Process groups, and ranks from the environment."""

import contextlib
import datetime
import functools
import os
import socket
import time

import pytest
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

import murmuration
from support import assert_agree, in_process, mlp, places, sgd, train, wait_until, write_key

DEFAULT_PORTS = 4001, 4002
GROUP_TIMEOUT_SECONDS = 8
LAUNCHERS = {
    "torchrun": lambda rank: {"RANK": rank, "LOCAL_RANK": rank, "WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1"},
    "slurm": lambda rank: {
        "SLURM_PROCID": rank,
        "SLURM_LOCALID": rank,
        "SLURM_NTASKS": "2",
        "SLURM_STEP_NODELIST": "127.0.0.1",
    },
}


def run_peer(model, options, rank=0):
    optimizer = sgd(model)
    with murmuration.join(model, optimizer, **options) as swarm:
        train(model, optimizer, 20, shard=2 * swarm.shard + rank)
    return (swarm.shard, swarm.peers), swarm.finish(), [each.tolist() for each in model.parameters()]


def run_rank(send, rank, store, options):
    os.environ.update(LAUNCHERS["torchrun"](str(rank)))
    dist.init_process_group("gloo", init_method=store.as_uri(), rank=rank, world_size=2)
    send(run_peer(DistributedDataParallel(mlp(seed=1)), options, rank))


def run_launched(send, environment, key):
    os.environ.update(environment)
    send(run_peer(mlp(), {"key": key}))


def test_a_ddp_group_is_one_peer(tmp_path):
    alone, group = places(2)
    with (
        in_process(run_rank, 0, tmp_path / "store", group) as (_, first),
        in_process(run_rank, 1, tmp_path / "store", group) as (_, second),
    ):
        shards, summaries, weights = zip(run_peer(mlp(), alone), first(), second(), strict=True)
    assert shards == ((0, 2), (1, 2), (1, 2))
    assert_agree(summaries)
    assert weights[0] == weights[1] == weights[2]


@pytest.fixture
def default_ports():
    """Waits for the locks of `reservePort` in free-port.ts, so that other launches and jobs take other ports."""

    def reserve(port):
        with contextlib.suppress(OSError), contextlib.ExitStack() as attempt:
            attempt.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port))
            socket.create_server(("", port)).close()
            return locks.enter_context(attempt.pop_all())

    with contextlib.ExitStack() as locks:
        for port in DEFAULT_PORTS:
            wait_until(functools.partial(reserve, port))
        yield


@pytest.mark.usefixtures("default_ports")
@pytest.mark.parametrize("launcher", LAUNCHERS)
def test_ranks_come_from_the_launcher(launcher, tmp_path):
    key = write_key(tmp_path / "key", "a")
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(in_process(run_launched, LAUNCHERS[launcher](rank), key)) for rank in "01"]
        shards, summaries, _ = zip(*(receive() for _, receive in peers), strict=True)
    assert shards == ((0, 2), (1, 2))
    assert_agree(summaries)


def finish_in_group(send, rank, store, options):
    dist.init_process_group("gloo", init_method=store.as_uri(), rank=rank, world_size=2)
    # Shortening the timeout only now gives both ranks time to start.
    dist.barrier()
    dist.distributed_c10d._set_pg_timeout(datetime.timedelta(seconds=GROUP_TIMEOUT_SECONDS))
    swarm = murmuration.join(mlp(), **options)
    send((swarm.finish(), swarm.is_main))


def test_all_ranks_wait_for_a_slow_peer_beyond_the_timeout_of_their_group(tmp_path):
    group, slow = places(2)
    with (
        in_process(finish_in_group, 0, tmp_path / "store", group) as (_, first),
        in_process(finish_in_group, 1, tmp_path / "store", group) as (_, second),
    ):
        with murmuration.join(mlp(), **slow) as swarm:
            time.sleep(GROUP_TIMEOUT_SECONDS + 1)
        summaries, are_main = zip(first(), second(), strict=True)
    assert_agree([swarm.finish(), *summaries])
    assert are_main == (True, False)
