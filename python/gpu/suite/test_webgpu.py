"""The built-in trainer on WebGPU."""

import json
import os
import re
from pathlib import Path

import torch

BUILD = Path(__file__).parents[3] / "dist"
NODE = os.environ.get("MURMUR_NODE", "node")
# A software driver trains on only dozens of samples per second.
SETTINGS = ["peers=2", "data.train=2000", "data.test=200", "limits.samples=960", "target.value=0.3"]
SMALLER_RUN = [] if torch.cuda.is_available() else [f"--set={each}" for each in SETTINGS]


def test_webgpu_meets_the_compute_contract(run, record_property):
    for name, value in json.loads(run(NODE, BUILD / "test/contract/compute-on-webgpu.js")).items():
        record_property(name, value)


def test_the_swarm_of_npm_start_reaches_its_target_on_webgpu(run, record_property):
    output = run(NODE, BUILD / "bin/murmur.js", "run", "flock", "--backend", "webgpu", *SMALLER_RUN)
    record_property("time_to_target", re.search(r"^time to target +([\d.]+ \w+)", output, re.MULTILINE)[1])
    assert re.search(r"^backend +webgpu", output, re.MULTILINE)
    assert re.search(r"^shared weights +equal on all peers$", output, re.MULTILINE)
