"""Writes and reads `.mur` files. A child process codes them, and a client only streams the bytes of its tensors."""

import contextlib
import json
import os
import shutil
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from io import BufferedRandom, BufferedReader
from typing import IO, Any, cast

from .errors import MurmurationError
from .node import start_script

# Only PyTorch counts the batches of a batch norm, and its predictions do not depend on them.
_OPTIONAL_SUFFIX = "num_batches_tracked"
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
) -> Iterator[tuple[list[dict[str, Any]], BufferedRandom]]:
    """Yields the descriptions of the tensors and their values, if the file is sound and has these shapes."""
    # Only the end of a file shows that all of it is sound, and a large model would not fit in memory twice.
    with tempfile.TemporaryFile() as decoded:
        with _coder("load", path) as (_, pipe):
            if line := pipe.readline():
                _require_same_shapes(shapes, {each["name"]: each["shape"] for each in json.loads(line)}, path)
                _spool(pipe, decoded, path)
        decoded.seek(0)
        yield json.loads(line), decoded


def _require_same_shapes(shapes: Mapping[str, Sequence[int]], stored: Mapping[str, list[int]], path: object) -> None:
    for name in sorted({*shapes, *stored}):
        ours, theirs = [*shapes[name]] if name in shapes else "missing", stored.get(name, "missing")
        if ours != theirs and not (name.endswith(_OPTIONAL_SUFFIX) and "missing" in (ours, theirs)):
            problem = f"{name} is {ours} here, but {theirs} in {path}"
            raise MurmurationError("CONFIG_INVALID", f"model: {problem}; build the model as it was when it was saved")


def _spool(pipe: BufferedReader, decoded: IO[bytes], path: object) -> None:
    try:
        shutil.copyfileobj(pipe, decoded)
        decoded.flush()
    except OSError as error:
        problem = f"could not decode {path} into {tempfile.gettempdir()} ({error})"
        raise MurmurationError("STATE_UNUSABLE", f"{problem}; set TMPDIR to a folder with more space") from None


@contextlib.contextmanager
def _coder(operation: str, path: str | os.PathLike[str], *options: str) -> Iterator[tuple[IO[bytes], BufferedReader]]:
    """Yields the input and the output of the child process. If that ends early, its error is raised afterward."""
    with start_script("model-file.mjs", operation, os.fsdecode(path), *options) as process:
        # Windows reports a broken pipe as EINVAL.
        with contextlib.suppress(OSError):
            yield cast(IO[bytes], process.stdin), cast(BufferedReader, process.stdout)
        report = process.communicate()[1].decode(errors="replace")
    if process.returncode == 0:
        return
    if report.startswith("{"):
        raise MurmurationError(**json.loads(report))
    problem = f"could not {operation} {os.fsdecode(path)}, because a child process exited with {process.returncode}"
    raise MurmurationError("PEER_FAILED", f"{problem}: {report[-1000:]}")
