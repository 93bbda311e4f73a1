"""Runs stay apart, and a peer can replace itself, time out, or stop all."""

import logging
import os
import subprocess
import sys

import psutil
import pytest

import murmuration
from murmuration import MurmurationError
from support import (
    ANY_PORT,
    ROOT,
    TIMEOUT,
    assert_same_bits,
    finish_all,
    free_port,
    join_all,
    mlp,
    places,
    sgd,
    state_of,
    train,
    wait_until,
)


def test_another_name_and_a_taken_shard_are_refused():
    models = [mlp(), mlp()]
    swarms = join_all(models, [None, None], [{**place, "name": "first"} for place in places(2)])
    place = {"peers": 2, "listen": ANY_PORT, "join": swarms[0].addresses}
    with pytest.raises(MurmurationError, match=r'name: .* the run "second", but peer \S+ to the run "first"'):
        murmuration.join(mlp(1), name="second", shard=1, **place)
    with pytest.raises(MurmurationError, match=r"shard 1: is taken by the peer at .*; pass peers=3"):
        murmuration.join(mlp(1), name="first", shard=1, **place)
    finish_all(swarms)
    assert_same_bits(models[1].state_dict(), mlp().state_dict())


@pytest.mark.parametrize("is_same_model", [True, False])
def test_a_second_join_replaces_the_first(is_same_model):
    model = mlp()
    listen = ANY_PORT if is_same_model else f"127.0.0.1:{free_port()}"
    first = murmuration.join(model, listen=listen)
    second = murmuration.join(model if is_same_model else mlp(), listen=listen)
    assert not psutil.pid_exists(first._syncs.peer.sidecar.pid)
    assert second.finish()["complete"]


def test_finish_times_out_and_keeps_the_model():
    models = [mlp(), mlp()]
    optimizers = [sgd(model) for model in models]
    preempted, busy = join_all(models, optimizers)
    train(models[0], optimizers[0], 20)
    before = state_of(models[0])
    with pytest.raises(TypeError, match="timeout must be"):
        preempted.finish(timeout=-1)
    summary = preempted.finish(timeout=0.2)
    assert (summary["complete"], summary["warnings"]) == (False, ["FINISH_TIMED_OUT"])
    assert_same_bits(models[0].state_dict(), before)
    assert not busy.is_main
    assert busy.finish()["complete"]
    assert busy.is_main


def test_stop_ends_the_loops_of_all_peers():
    models = [mlp(), mlp()]
    optimizers = [sgd(model) for model in models]
    swarms = join_all(models, optimizers)
    train(models[0], optimizers[0], 3)
    assert [swarm.done for swarm in swarms] == [False, False]
    swarms[1].stop()
    wait_until(lambda: train(models[0], optimizers[0], 1) or swarms[0].done)
    finish_all(swarms)
    assert [(swarm.done, swarm.is_main) for swarm in swarms] == [(True, True), (True, False)]


SCRIPT = """
import torch, tqdm, murmuration
with tqdm.tqdm(total=1, bar_format="BAR") as bar, murmuration.join(torch.nn.Linear(2, 1)) as swarm:
    swarm.step()
"""


def test_a_script_prints_its_lines_above_the_progress_bar():
    env = {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}
    result = subprocess.run([sys.executable, "-c", SCRIPT], env=env, capture_output=True, timeout=TIMEOUT, check=True)
    # A terminal shows what follows the last carriage return.
    joined, *rest, finished, bar = (line.rpartition("\r")[2] for line in result.stderr.decode().rstrip().split("\n"))
    # A run that lasts ten seconds also reports its progress.
    assert [line for line in rest if not line.startswith("murmuration: step ")] == []
    assert joined == "murmuration: joined as shard 0 of 1, training alone; starting at step 0 with this peer's weights"
    assert finished.startswith("murmuration: finished 1 step in ")
    assert (bar, result.stdout) == ("BAR", b"")


def test_the_lines_can_be_silenced(caplog):
    with caplog.at_level(logging.WARNING, "murmuration"):
        caplog.handler.setLevel(logging.NOTSET)
        murmuration.join(mlp()).finish()
    assert caplog.text == ""
