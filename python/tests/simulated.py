"""Runs a script under `murmur exec` in the simulator."""

import json
import os
import re
import subprocess
import sys

from support import ROOT

ENVIRONMENT = {**os.environ, "PYTHONPATH": str(ROOT / "python/src"), "OMP_NUM_THREADS": "1"}


def simulate(out, flags, *command):
    """Returns the summary, and the JSON lines that the first copy has printed."""
    murmur = [sys.executable, "-m", "murmuration", "exec", f"--out={out}", "--json", *flags.split()]
    ran = subprocess.run([*murmur, "--", *command], env=ENVIRONMENT, capture_output=True, text=True)
    assert ran.returncode == 0, ran.stderr
    return json.loads(ran.stdout), [
        json.loads(each) for each in re.findall(r"^\[0\] (\{.*)$", ran.stderr, re.MULTILINE)
    ]
