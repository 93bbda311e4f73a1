"""Programs that know nothing of Murmuration give the same losses in the simulator as on Gloo."""

import json
import subprocess
import sys

from simulated import ENVIRONMENT, simulate
from support import ROOT, free_port

ARGUMENTS = [
    ROOT / "python/benchmarks/distributed_programs.py",
    "ddp",
    "powersgd",
    "demo",
    "ring",
    "sharded",
    "--steps=6",
]


def test_five_programs_have_the_losses_of_gloo(python, tmp_path):
    place = {"WORLD_SIZE": "2", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free_port()), "GLOO_SOCKET_IFNAME": "lo"}
    ranks = [
        subprocess.Popen([python, *ARGUMENTS], env=ENVIRONMENT | place | {"RANK": rank}, stdout=subprocess.PIPE)
        for rank in "01"
    ]
    real = [json.loads(line) for each in ranks for line in each.communicate()[0].splitlines() if line.startswith(b"{")]
    summary, simulated = simulate(tmp_path, "--peers=2 --strategy=distributed --step=50ms", sys.executable, *ARGUMENTS)
    assert len(real) == 5
    assert [each["loss"] for each in simulated] == [each["loss"] for each in real]
    assert [each["samples"] for each in summary["peers"]] == [30, 30]
