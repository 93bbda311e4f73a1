"""A script that never calls `leave` fails without its last checkpoint, or without the shared model."""

import json
import os
import subprocess
import sys

import pytest

from support import ROOT, places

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
def test_the_status_tells_whether_the_last_checkpoint_was_written(ending, blocked, status, tmp_path):
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}
    command = [sys.executable, "-c", SCRIPT, ending, blocked]
    result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert (result.returncode, "SAVE_FAILED" in result.stderr) == (status, status == 1), result.stderr
    assert "Traceback" not in result.stderr
    assert (result.stdout, (tmp_path / "log").read_text()) == ("an earlier exit handler\n", "never flushed")


UNFINISHED = """
import json, sys, torch, murmuration

model = torch.nn.Linear(2, 2)
optimizer = torch.optim.SGD(model.parameters(), 0.1)
swarm = murmuration.join(model, optimizer, **json.loads(sys.argv[1]))
model(torch.rand(2)).sum().backward()
optimizer.step()
"""


def test_a_script_that_ends_without_finish_fails_unless_it_has_chosen_its_status():
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}
    commands = [
        [sys.executable, "-c", UNFINISHED + ending, json.dumps(place)]
        for ending, place in zip(["", "sys.exit(75)"], places(2))
    ]
    peers = [subprocess.Popen(each, env=environment, stderr=subprocess.PIPE, text=True) for each in commands]
    assert all(["ended without swarm.finish()" in each.communicate()[1] for each in peers])
    assert [each.returncode for each in peers] == [1, 75]
