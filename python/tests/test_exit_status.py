"""A script that never calls `leave` fails without its last checkpoint, or without the shared model."""

import contextlib
import json
import os
import subprocess
import sys

import pytest

import murmuration
from support import FORK, ROOT, in_process, mlp, places, processes


def environment():
    return {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}


SCRIPT = """
import atexit, os, signal, sys
atexit.register(print, "an earlier exit handler")
import torch, murmuration

ending, blocked = sys.argv[1:]
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
log = open("log", "w")
log.write("never flushed")

def main():
    model = torch.nn.Linear(2, 2)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    swarm = murmuration.join(model, optimizer, state="state")
    model(torch.ones(2)).sum().backward()
    optimizer.step()
    os.mkdir(f"state/{blocked}")
    if ending == "SIGTERM":
        signal.raise_signal(signal.SIGTERM)
    if ending == "finish":
        swarm.finish()

main()
"""


@pytest.mark.parametrize(
    ("ending", "blocked", "status"),
    [("return", "checkpoint", 1), ("finish", "checkpoint", 1), ("SIGTERM", "loop.pt", 1), ("SIGTERM", "other", 0)],
)
def test_the_status_tells_whether_the_last_checkpoint_was_written(ending, blocked, status, python, tmp_path):
    command = [python, "-c", SCRIPT, ending, blocked]
    result = subprocess.run(command, cwd=tmp_path, env=environment(), capture_output=True, text=True)
    assert (result.returncode, "SAVE_FAILED" in result.stderr) == (status, status == 1), result.stderr
    assert "Traceback" not in result.stderr
    assert (result.stdout, (tmp_path / "log").read_text()) == ("an earlier exit handler\n", "never flushed")


UNFINISHED = """
import atexit, json, signal, sys
atexit.register(print, "an earlier exit handler")
import torch, murmuration

log = open(sys.argv[2], "w")
log.write("never flushed")

def main():
    global swarm
    model = torch.nn.Linear(2, 2)
    swarm = murmuration.join(model, **json.loads(sys.argv[1]))
    swarm.step()
    print("joined", flush=True)
    sys.stdin.read()

def exit_in_sync():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with swarm._requesting():
        signal.raise_signal(signal.SIGTERM)
"""
ENDINGS = {
    "sys.exit(main())": 1,
    "sys.exit(main() or 75)": 75,
    "main(); exit_in_sync()": 1,
    "main()\ntry: exit_in_sync()\nfinally: swarm.leave()": 0,
}


def test_a_script_that_neither_finishes_nor_leaves_fails_and_keeps_a_nonzero_status(python, tmp_path):
    logs = [tmp_path / str(shard) for shard in range(len(ENDINGS))]
    commands = [
        [python, "-c", UNFINISHED + ending, json.dumps(place), log]
        for ending, place, log in zip(ENDINGS, places(len(ENDINGS)), logs)
    ]
    pipe = subprocess.PIPE
    peers = [
        subprocess.Popen(each, env=environment(), stdin=pipe, stdout=pipe, stderr=pipe, text=True) for each in commands
    ]
    assert all([each.stdout.readline() == "joined\n" for each in peers])
    outputs = [each.communicate() for each in peers]
    assert dict(zip(ENDINGS, [each.returncode for each in peers])) == ENDINGS, outputs
    for (stdout, stderr), status, log in zip(outputs, ENDINGS.values(), logs):
        assert ("ended without swarm.finish()" in stderr, "Traceback" in stderr) == (status != 0, False), stderr
        assert (stdout, log.read_text()) == ("an earlier exit handler\n", "never flushed")


def end_unfinished(send, place, status, barrier):
    swarm = murmuration.join(mlp(), **place)
    swarm.step()
    barrier.wait()
    if status is not None:
        sys.exit(status)


def test_so_does_a_process_that_multiprocessing_has_forked():
    endings, barrier = [(None, FORK), (0, processes), (3, FORK)], processes.Barrier(3)
    with contextlib.ExitStack() as stack:
        peers = [
            stack.enter_context(in_process(end_unfinished, place, status, barrier, context=context))[0]
            for place, (status, context) in zip(places(3), endings)
        ]
        for each in peers:
            each.join()
    assert [each.exitcode for each in peers] == [1, 1, 3]


UNSAVED = """
import atexit, sys
from murmuration._core import errors, exit_status, live_swarms

def lose_work():
    exit_status.watch_script()
    exit_status.record("work", errors.MurmurationError("SAVE_FAILED", "it is lost"))
"""


@pytest.mark.parametrize(
    ("ending", "status"),
    [
        ("lose_work()", 1),
        ("lose_work(); raise SystemExit", 1),
        ("lose_work(); raise SystemExit(3)", 3),
        ("lose_work(); sys.exit(256)", 1),
        ("lose_work()\ntry: (lambda: sys.exit(3))()\nexcept SystemExit: pass", 1),
        ("lose_work(); atexit.register(lambda: sys.exit(3))", 1),
        ("for tool in (3, 4): sys.monitoring.use_tool_id(tool, 'another')\nlose_work(); sys.exit(0)", 1),
    ],
)
def test_unsaved_work_never_ends_with_zero(ending, status):
    result = subprocess.run([sys.executable, "-c", UNSAVED + ending], env=environment(), capture_output=True, text=True)
    assert (result.returncode, "it is lost" in result.stderr) == (status, True), result.stderr
