"""Builds the release files into `release/`, and tries the wheel and the npm archive outside the checkout.

Run it after `npm install`, with a Python that has `requirements/pytorch.txt`.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import site
import subprocess
import sys
import sysconfig
import tempfile
import venv
from pathlib import Path

from hatch_build import TAGS, npm, this_platform

ROOT = Path(__file__).resolve().parents[1]
OUTPUT = ROOT / "release"
VERSION = json.loads((ROOT / "package.json").read_text(encoding="utf-8"))["version"]


def run(folder: Path, *command: str | Path, **variables: str) -> str:
    environment = {**os.environ, "PYTHONPATH": "", **variables}
    return subprocess.run(command, cwd=folder, env=environment, check=True, stdout=subprocess.PIPE).stdout.decode()


def build(target: str, **variables: str) -> None:
    run(ROOT / "python", sys.executable, "-m", "hatchling", "build", "-t", target, "-d", OUTPUT, **variables)


def tutorial_script(name: str, language: str) -> str:
    page = (ROOT / f"docs/tutorials/{name}.md").read_text(encoding="utf-8")
    return re.findall(rf"^```{language}\n(.*?)^```", page, re.MULTILINE | re.DOTALL)[0]


def require_training(folder: Path, commands: Path, *arguments: str | Path) -> None:
    murmur = shutil.which("murmur", path=commands) or sys.exit(f"murmur was not installed into {commands}")
    if run(folder, murmur, "--version").strip() != VERSION:
        sys.exit(f"{murmur} does not report version {VERSION}")
    if not json.loads(run(folder, murmur, *arguments))["fingerprintsEqual"]:
        sys.exit(f"the peers of {murmur} ended with different models")


def try_wheel(folder: Path) -> None:
    venv.create(folder, symlinks=os.name != "nt")
    paths = sysconfig.get_paths("nt" if os.name == "nt" else "posix_prefix", vars={"base": folder})
    python = Path(paths["scripts"], "python.exe" if os.name == "nt" else "python")
    wheel = OUTPUT / f"murmuration_swarm-{VERSION}-py3-none-{TAGS.get(this_platform(), 'any')}.whl"
    run(folder, sys.executable, "-m", "pip", "--python", python, "install", "--no-compile", wheel)
    # Installing PyTorch again would take minutes.
    Path(paths["purelib"], "pytorch.pth").write_text("\n".join(site.getsitepackages()), encoding="utf-8")
    check = f"assert murmuration.__version__ == {VERSION!r}\n"
    (folder / "train.py").write_text(tutorial_script("pytorch", "python") + check, encoding="utf-8")
    require_training(folder, python.parent, "exec", "--peers=2", "--json", "--", python, "train.py")


def try_archive(folder: Path) -> None:
    npm(folder, "install", "--prefix=.", "--silent", str(OUTPUT / f"murmuration-{VERSION}.tgz"))
    (folder / "digits.ts").write_text(tutorial_script("first-scenario", "ts"), encoding="utf-8")
    require_training(folder, folder / "node_modules/.bin", "run", "digits.ts", "--json")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--all-platforms", action="store_true", help="also build the wheels of the other platforms")
    parser.add_argument("--no-build", action="store_true", help="pack dist/ as it is")
    options = parser.parse_args()
    platforms = [*TAGS, "any"] if options.all_platforms else [this_platform()]
    OUTPUT.mkdir(exist_ok=True)
    if not options.no_build:
        npm(ROOT, "run", "--silent", "build")
    npm(ROOT, "pack", "--silent", f"--pack-destination={OUTPUT}")
    build("sdist")
    for platform in platforms:
        build("wheel", MURMUR_WHEEL_PLATFORM=platform)
    for attempt in (try_wheel, try_archive):
        with tempfile.TemporaryDirectory() as folder:
            attempt(Path(folder))
    print(f"The wheel and the npm archive of {VERSION} work, and are in {OUTPUT}.")


if __name__ == "__main__":
    main()
