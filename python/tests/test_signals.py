"""No process outlives the training script, and a preempted one waits for nobody."""

import contextlib
import math
import os
import signal
import sys
import threading

import psutil
import pytest
from torch.utils.data import DataLoader

import murmuration
from support import in_process, mlp, places, sgd, train, wait_until


def has_ended(process):
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def train_forever(send, options):
    # Ctrl-C signals a whole process group. Jobs in the background start with that signal ignored.
    os.setsid()
    signal.signal(signal.SIGINT, signal.default_int_handler)
    model = mlp()
    optimizer = sgd(model)
    try:
        with murmuration.join(model, optimizer, **options) as swarm:
            for batch in DataLoader(range(10**9), num_workers=2, multiprocessing_context="fork"):
                train(model, optimizer, 1)
                if batch.item() == 5:
                    send(swarm._syncs.peer.sidecar.pid)
    except KeyboardInterrupt:
        send("interrupted")


def test_ctrl_c_while_training():
    with in_process(train_forever, {}) as (process, receive):
        receive()
        family = psutil.Process(process.pid).children(recursive=True)
        assert len(family) == 3
        os.killpg(process.pid, signal.SIGINT)
        assert receive() == "interrupted"
        wait_until(lambda: all(map(has_ended, family)))


def test_ctrl_c_while_waiting_for_peers(tmp_path):
    events = tmp_path / "events.jsonl"
    with in_process(train_forever, {**places(2)[0], "events": events}) as (process, receive):
        wait_until(lambda: events.exists() and "listening" in events.read_text())
        [sidecar] = psutil.Process(process.pid).children()
        os.killpg(process.pid, signal.SIGINT)
        assert receive() == "interrupted"
        assert has_ended(sidecar)


def test_sigkill_of_the_parent_while_forked_workers_live_on():
    with in_process(train_forever, {}) as (process, receive):
        sidecar = psutil.Process(receive())
        workers = [each for each in psutil.Process(process.pid).children() if each != sidecar]
        assert len(workers) == 2
        # The workers inherited the sidecar's input, and a stopped one cannot close it by exiting.
        for worker in workers:
            worker.suspend()
        try:
            process.kill()
            wait_until(lambda: has_ended(sidecar))
        finally:
            for worker in workers:
                worker.kill()


def evaluate_until_preempted(send, place, exits, is_scoring):
    def preempt():
        os.kill(os.getpid(), signal.SIGTERM)
        return {"loss": 1}

    signal.signal(signal.SIGTERM, lambda *_: exits and sys.exit())
    with contextlib.suppress(SystemExit), murmuration.join(mlp(), **place) as swarm:
        if not is_scoring:
            threading.Timer(2, preempt).start()
        assert math.isnan(swarm.evaluate(preempt, timeout=math.inf)["loss"])
        swarm.leave()
    send({"loss": 2})


@pytest.mark.parametrize(("exits", "is_scoring"), [(True, True), (False, True), (False, False)])
def test_sigterm_ends_an_evaluation_that_waits_for_another_peer(exits, is_scoring):
    first, second = places(2)
    with in_process(evaluate_until_preempted, first, exits, is_scoring) as (_, receive):
        swarm = murmuration.join(mlp(), **second)
        # This peer reports its score, or even begins to evaluate, only once the other has left.
        assert (swarm.evaluate(receive) if is_scoring else receive())["loss"] >= 1
