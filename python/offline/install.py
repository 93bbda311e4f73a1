"""Installs Murmuration into a folder, on a host that has neither a network nor Node.js."""

import argparse
import fcntl
import importlib.util
import os
import shlex
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

ARCHIVE = zipfile.Path(Path(__file__).parent)
# The name of the default folder has the release, and the stamp identifies the build.
NAME, STAMP = (ARCHIVE / "name").read_text(), (ARCHIVE / "stamp").read_text()

# Nodes that share the folder may differ in their libraries, and our Vulkan loaders must not hide a node's own.
ACTIVATE = """\
murmur_folder={folder}
[ -d "$murmur_folder" ] || echo "$murmur_folder has moved. Run the installer again, with --into the new folder." >&2
export PATH="$murmur_folder/bin${{PATH:+:$PATH}}"
export PYTHONPATH="$murmur_folder/package/python/src${{PYTHONPATH:+:$PYTHONPATH}}"
export MURMUR_NODE="$murmur_folder/node/node"
for murmur_library in {libraries}; do
  case $(/sbin/ldconfig -p 2>/dev/null) in
    *"$murmur_library "*) ;;
    *) export LD_LIBRARY_PATH="${{LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}}$murmur_folder/lib/$murmur_library" ;;
  esac
done
unset murmur_folder murmur_library
"""


def install(folder: Path) -> None:
    """Several nodes may do this at once. `activate` is written last, so an interrupted installation is repeated."""
    stamp, activate = folder / "stamp", folder / "activate"
    folder.mkdir(parents=True, exist_ok=True)
    names = os.listdir(folder)
    if names and (stamp.name not in names or stamp.read_text() not in ("", STAMP)):
        sys.exit(f"{folder} holds other files or another build. Remove it, or choose another folder with --into.")
    if is_installed(folder):
        return
    with stamp.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if is_installed(folder):
            return
        activate.unlink(missing_ok=True)
        stamp.write_text(STAMP)
        with (ARCHIVE / "files.tar.xz").open("rb") as file, tarfile.open(fileobj=file, mode="r|xz") as files:
            files.extractall(folder, filter="data")
        activate.write_text(activation_of(folder))


def is_installed(folder: Path) -> bool:
    activate = folder / "activate"
    return activate.exists() and activate.read_text() == activation_of(folder)


def activation_of(folder: Path) -> str:
    return ACTIVATE.format(folder=shlex.quote(str(folder)), libraries=shlex.join(sorted(os.listdir(folder / "lib"))))


def run_activated(folder: Path, *arguments: str | Path) -> int:
    """Runs this Python with the installation, and with the packages that the suite and the benchmark need."""
    if missing := [name for name in ("torch", "numpy") if importlib.util.find_spec(name) is None]:
        sys.exit(f"The suite and the benchmark need {' and '.join(missing)}, which {sys.executable} lacks.")
    paths = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), str(folder / "tools")]))
    command = ["sh", "-c", '. "$0" && exec "$@"', folder / "activate", sys.executable, *arguments]
    return subprocess.call(command, env={**os.environ, "PYTHONPATH": paths})


def main() -> int | str:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--into", type=Path, default=Path(NAME), metavar="FOLDER", help=f"default: ./{NAME}")
    then = parser.add_mutually_exclusive_group()
    then.add_argument("--test", action="store_true", help="then run the GPU suite; other arguments go to pytest")
    then.add_argument("--benchmark", action="store_true", help="then run the GPU benchmark, with any other arguments")
    options, others = parser.parse_known_args()
    if others and not (options.test or options.benchmark):
        parser.error(f"unrecognized arguments: {shlex.join(others)}")
    folder = options.into.resolve()
    if ":" in str(folder):
        return f"PATH cannot hold {folder}, because of its colon. Choose another folder with --into."
    try:
        install(folder)
    except (tarfile.TarError, zipfile.BadZipFile):
        return f"{sys.argv[0]} is damaged. Copy it to this host again."
    except OSError as error:
        return f"Could not install into {folder}: {error}. Choose another folder with --into."
    print(f"Murmuration is installed. To use it in a shell, run: . {shlex.quote(str(folder / 'activate'))}", flush=True)
    scripts = folder / "package/python/gpu"
    if options.test:
        return run_activated(folder, "-m", "pytest", scripts / "suite", *others)
    return run_activated(folder, scripts / "benchmark/main.py", *others) if options.benchmark else 0
