"""Hosts with many cores, bound threads, or little shared memory."""

import os
import signal
import subprocess
import sys
import urllib.parse

import psutil
import pytest

import murmuration
from murmuration import MurmurationError
from murmuration._core import node, shared_memory
from support import (
    ANY_PORT,
    ROOT,
    TIMEOUT,
    assert_same_bits,
    finish_all,
    in_threads,
    join_all,
    loss_of,
    mlp,
    sgd,
    streamed,
    train,
)

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")


@streamed
def test_peers_with_eight_threads_join_serve_a_snapshot_and_finish_like_one_without(monkeypatch):
    models = [mlp(seed, hidden=2**15) for seed in range(4)]
    optimizers = [sgd(model, lr=1e-4) for model in models]
    untrained = loss_of(models[0], 0).item()
    monkeypatch.setenv("MURMUR_THREADS", "8")
    first, *leavers = join_all(models[:3], optimizers[:3])
    for leaver in leavers:
        leaver.leave()
    train(models[0], optimizers[0], 64)
    swarms = [first]
    for model, optimizer, threads in zip(models[2:], optimizers[2:], ["8", "0"]):
        monkeypatch.setenv("MURMUR_THREADS", threads)
        swarms += join_all([model], [optimizer], [{"listen": ANY_PORT, "join": first.addresses}])
        assert loss_of(model, 0) < untrained
    _, pooled, plain = (psutil.Process(swarm._syncs.peer.sidecar.pid).num_threads() for swarm in swarms)
    assert pooled > plain + 4
    del models[1], optimizers[1]
    in_threads(lambda swarm, *own: train(*own, 24, swarm.shard), swarms, models, optimizers)
    finish_all(swarms)
    for model in models[1:]:
        assert_same_bits(model.state_dict(), models[0].state_dict())


@on_linux
def test_a_lost_thread_leaves_a_checkpoint(tmp_path, monkeypatch):
    code = "process.once('worker', (thread) => process.on('SIGURG', () => thread.terminate()))"
    model = mlp()
    optimizer = sgd(model)
    with monkeypatch.context() as patch:
        patch.setenv("MURMUR_THREADS", "2")
        patch.setattr(node, "NODE_FLAGS", ["--import", f"data:text/javascript,{urllib.parse.quote(code)}"])
        swarm = murmuration.join(model, optimizer, state=tmp_path)
    train(model, optimizer, 70)
    os.kill(swarm._syncs.peer.sidecar.pid, signal.SIGURG)
    with pytest.raises(MurmurationError, match=f"(?s)thread exited.*a checkpoint is in {tmp_path}"):
        train(model, optimizer, 10**6)
    with murmuration.join(mlp(seed=1), state=tmp_path) as resumed:
        assert resumed.steps > 0


BOUND_SCRIPT = """
import os
job = os.sched_getaffinity(0)
import psutil, torch, murmuration

with murmuration.join(torch.nn.Linear(4, 4)):
    [sidecar] = psutil.Process().children()
    assert os.sched_getaffinity(sidecar.pid) == job
    assert len(os.sched_getaffinity(0)) == 1
"""


@on_linux
def test_openmp_binds_the_loop_but_not_the_sidecar():
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src"), "OMP_PROC_BIND": "close"}
    subprocess.run([sys.executable, "-c", BOUND_SCRIPT], env=environment, check=True, timeout=TIMEOUT)


@on_linux
def test_a_stage_is_a_memfd_even_if_python_has_no_function_for_it(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    memory = shared_memory.SharedMemory(16)
    assert os.readlink(memory.path).startswith("/memfd:")


def refuse():
    raise PermissionError


def test_a_stage_leaves_a_small_dev_shm_alone(monkeypatch, tmp_path):
    monkeypatch.setattr(shared_memory, "_open_anonymous", refuse)
    monkeypatch.setattr(shared_memory, "SHARED_MEMORY_FOLDER", str(tmp_path))
    monkeypatch.setattr("shutil.disk_usage", lambda _: psutil.disk_usage("/")._replace(free=64 * 2**20))
    small, large = shared_memory.SharedMemory(16), shared_memory.SharedMemory(2**20)
    assert [each.path.startswith(str(tmp_path)) for each in (small, large)] == [True, False]


@on_linux
def test_a_stage_on_windows_is_not_flushed(monkeypatch, tmp_path):
    # Another flag stands in for the one that only Windows has.
    monkeypatch.setattr(os, "O_SHORT_LIVED", os.O_NONBLOCK, raising=False)
    descriptor, _ = shared_memory._open_in(str(tmp_path))
    assert not os.get_blocking(descriptor)
    os.close(descriptor)
