"""Installs Murmuration into a folder, on a host that has neither a network nor Node.js."""

import argparse
import ctypes
import os
import shlex
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

ARCHIVE = zipfile.Path(Path(__file__).parent)
# The name of the default folder has the release, and the stamp tells its builds apart.
NAME, STAMP = (ARCHIVE / "name").read_text(), (ARCHIVE / "stamp").read_text()


def unpack(folder: Path) -> None:
    """Moves the complete folder into place, so that an interruption leaves nothing half installed."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder.parent, prefix=".draft-") as scratch:
        draft = Path(scratch, "folder")
        with (ARCHIVE / "files.tar.xz").open("rb") as file, tarfile.open(fileobj=file, mode="r|xz") as files:
            files.extractall(draft, filter="data")
        remove_libraries_of_host(draft / "lib")
        (draft / "stamp").write_text(STAMP)
        draft.rename(folder)


def remove_libraries_of_host(libraries: Path) -> None:
    """The copies of Vulkan's loaders must not hide the host's own."""
    for library in libraries.iterdir():
        try:
            ctypes.CDLL(library.name)
        except OSError:
            continue
        library.unlink()


def write_activation(folder: Path) -> Path:
    package = folder / "package"
    paths = {"PATH": folder / "bin", "PYTHONPATH": package / "python/src"}
    if any((folder / "lib").iterdir()):
        paths["LD_LIBRARY_PATH"] = folder / "lib"
    lines = [f'export {name}={shlex.quote(str(path))}"${{{name}:+:${name}}}"' for name, path in paths.items()]
    lines.append(f"export MURMUR_NODE={shlex.quote(str(folder / 'node/node'))}")
    (folder / "activate").write_text("\n".join(lines) + "\n")
    return folder / "activate"


def run_activated(folder: Path, *arguments: str | Path) -> int:
    """Runs this Python with the installation, and with the packages that the suite and the benchmark need."""
    paths = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), str(folder / "tools")]))
    command = ["sh", "-c", '. "$0" && exec "$@"', folder / "activate", sys.executable, *arguments]
    return subprocess.call(command, env={**os.environ, "PYTHONPATH": paths})


def main() -> int | str:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--into", type=Path, default=Path(NAME), metavar="FOLDER", help=f"default: ./{NAME}")
    for name, what in ("test", "suite"), ("benchmark", "benchmark"):
        description = f"then run the GPU {what}, with the remaining arguments"
        parser.add_argument(f"--{name}", nargs=argparse.REMAINDER, help=description)
    options = parser.parse_args()
    if sys.hexversion < 0x030C0000:
        return f"Murmuration needs Python 3.12 or later, but this is Python {sys.version.split()[0]}."
    folder = options.into.absolute()
    if ":" in str(folder):
        return f"PATH cannot hold {folder}, because of its colon. Choose another folder with --into."
    try:
        if not folder.exists() or not any(folder.iterdir()):
            unpack(folder)
        if not (folder / "stamp").exists() or (folder / "stamp").read_text() != STAMP:
            return f"{folder} holds other files or another build. Remove it, or choose another folder with --into."
        activation = write_activation(folder)
    except OSError as error:
        return f"Could not install into {folder}: {error}. Choose another folder with --into."
    print(f"Murmuration is installed. To use it in a shell, run: . {shlex.quote(str(activation))}", flush=True)
    scripts = folder / "package/python/gpu"
    if options.test is not None:
        return run_activated(folder, "-m", "pytest", scripts / "suite", *options.test)
    if options.benchmark is not None:
        return run_activated(folder, scripts / "benchmark/main.py", *options.benchmark)
    return 0


if __name__ == "__main__":
    sys.exit(main())
