"""Writes and reads `.mur` files. A child process codes them, and a client only streams the bytes of its tensors."""

import contextlib
import json
import os
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from io import BufferedReader
from typing import IO, Any, cast

from .errors import MurmurationError
from .logging import info
from .node import start_script

# Only PyTorch counts the batches of a batch norm, and its predictions do not depend on them.
_OPTIONAL_SUFFIX = "num_batches_tracked"
# The default of 64 KiB would make the two processes take turns 16 times as often.
_PIPE_BYTES = 2**20
_PROGRESS_PREFIX = "progress "
# The fingerprint of this process's last save to each path. It is empty before `finish`.
_saved_fingerprints: dict[str, str] = {}


@contextlib.contextmanager
def writing(path: str | os.PathLike[str], fingerprint: str, tensors: Sequence[object]) -> Iterator[IO[bytes]]:
    """Takes the descriptions of the tensors, and yields the stream for their values."""
    header = json.dumps({"fingerprint": fingerprint, "tensors": tensors}).encode()
    absolute = os.path.abspath(path)
    # A loop may save after every epoch, so its own file needs no backup, unless it is the final model of another run.
    is_own = _saved_fingerprints.get(absolute) in ("", fingerprint)
    with _coder("save", path, *(["own"] if is_own else [])) as (pipe, _):
        pipe.write(len(header).to_bytes(4, "little") + header)
        yield pipe
    _saved_fingerprints[absolute] = fingerprint


@contextlib.contextmanager
def reading(
    path: str | os.PathLike[str], shapes: Mapping[str, Sequence[int]]
) -> Iterator[tuple[list[dict[str, Any]], Callable[[memoryview], None]]]:
    """Yields the descriptions of the tensors and a function that reads their values in order.

    It does so only if the whole file is sound and has these shapes.
    """
    with _coder("load", path) as (_, pipe):

        def read_into(values: memoryview) -> None:
            if pipe.readinto(values) < values.nbytes:
                raise BrokenPipeError

        if line := pipe.readline():
            stored = json.loads(line)
            _require_same_shapes(shapes, {each["name"]: each["shape"] for each in stored}, path)
            yield stored, read_into


def _require_same_shapes(shapes: Mapping[str, Sequence[int]], stored: Mapping[str, list[int]], path: object) -> None:
    for name in sorted({*shapes, *stored}):
        ours, theirs = [*shapes[name]] if name in shapes else "missing", stored.get(name, "missing")
        if ours != theirs and not (name.endswith(_OPTIONAL_SUFFIX) and "missing" in (ours, theirs)):
            problem = f"{name} is {ours} here, but {theirs} in {path}"
            raise MurmurationError("CONFIG_INVALID", f"model: {problem}; build the model as it was when it was saved")


@contextlib.contextmanager
def _coder(operation: str, path: str | os.PathLike[str], *options: str) -> Iterator[tuple[IO[bytes], BufferedReader]]:
    """Yields the input and the output of the child process. If that ends early, its error is raised afterward."""
    errors: list[str] = []
    with start_script("model-file.mjs", operation, os.fsdecode(path), *options) as process:
        stdin, stdout = cast(IO[bytes], process.stdin), cast(BufferedReader, process.stdout)
        _widen(stdin if operation == "save" else stdout)
        listener = threading.Thread(target=_listen, args=(process.stderr, path, errors), daemon=True)
        listener.start()
        try:
            # Windows reports a broken pipe as EINVAL.
            with contextlib.suppress(OSError):
                yield stdin, stdout
        finally:
            for pipe in (stdin, stdout):
                with contextlib.suppress(OSError):
                    pipe.close()
            listener.join()
    report = "".join(errors)
    if process.returncode == 0:
        return
    if report.startswith("{"):
        raise MurmurationError(**json.loads(report))
    problem = f"could not {operation} {os.fsdecode(path)}, because a child process exited with {process.returncode}"
    raise MurmurationError("PEER_FAILED", f"{problem}: {report[-1000:]}")


def _listen(lines: IO[bytes], path: str | os.PathLike[str], errors: list[str]) -> None:
    """Logs the progress of the child process, and collects its other lines."""
    for line in (each.decode(errors="replace") for each in lines):
        if line.startswith(_PROGRESS_PREFIX):
            info(f"{os.fsdecode(path)}: {line.removeprefix(_PROGRESS_PREFIX).strip()}")
        else:
            errors.append(line)


def _widen(pipe: IO[bytes]) -> None:
    if sys.platform == "linux":
        import fcntl

        # The system limits the total size of a user's pipes.
        with contextlib.suppress(OSError):
            fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, _PIPE_BYTES)
