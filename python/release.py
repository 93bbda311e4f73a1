"""Builds all release files into `release/`: the npm package, the sdist, and a wheel for each platform."""

import os
import subprocess
import sys
from pathlib import Path

from hatch_build import TAGS, npm

PYTHON = Path(__file__).resolve().parent
OUTPUT = PYTHON.parent / "release"


def build(target: str, **variables: str) -> None:
    command = [sys.executable, "-m", "hatchling", "build", "--target", target, "--directory", str(OUTPUT)]
    subprocess.run(command, cwd=PYTHON, env={**os.environ, **variables}, check=True)


OUTPUT.mkdir(exist_ok=True)
npm(PYTHON.parent, "pack", "--silent", f"--pack-destination={OUTPUT}")
build("sdist")
for platform in TAGS:
    build("wheel", MURMUR_WHEEL_PLATFORM=platform)
