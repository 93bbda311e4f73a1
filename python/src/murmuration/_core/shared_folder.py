"""Warns copies of a script that would save to the same files."""

from __future__ import annotations

import contextlib
import inspect
import re
import sys
from collections.abc import Callable
from pathlib import Path

from filelock import BaseFileLock, FileLock, Timeout

LOCK_NAME = ".murmuration.lock"
_SAVES = re.compile(r"\b_?save\w*\(|\.dump\(")
_TELLS_COPIES_APART = re.compile(r"\.(is_main|shard)\b|MURMUR_SHARD")
_COMMENT = re.compile(r"#.*")
# Peers in the threads of one process are not copies of a script.
_locks: set[BaseFileLock] = set()


def warn_if_shared(cleanup: contextlib.ExitStack, warn: Callable[[str, str], None]) -> None:
    """Warns if the script saves without checking `is_main`, and another copy of it runs in the same folder."""
    source = _script_source()
    if _locks or not _SAVES.search(source) or _TELLS_COPIES_APART.search(source):
        return
    lock = FileLock(Path.cwd() / LOCK_NAME, thread_local=False)
    try:
        lock.acquire(timeout=0)
    except Timeout:
        problem = f"another copy of this script runs in {Path.cwd()}, and both may save to the same files"
        warn("FOLDER_SHARED", f"{problem}; save only if swarm.is_main, or put swarm.shard into the output path")
    except (OSError, NotImplementedError):
        # The folder is read-only, or its file system has no locks.
        pass
    else:
        _locks.add(lock)
        cleanup.callback(_release, lock)


def _release(lock: BaseFileLock) -> None:
    _locks.discard(lock)
    lock.release()
    with contextlib.suppress(OSError):
        Path(lock.lock_file).unlink()


def _script_source() -> str:
    """Returns the code of the script that has called `join`. A trainer's callback separates its checkpoints itself."""
    package = str(Path(__file__).parents[1])
    frame, own_frames = inspect.currentframe(), set()
    while frame is not None and frame.f_code.co_filename.startswith(package):
        own_frames.add(Path(frame.f_code.co_filename).name)
        frame = frame.f_back
    if frame is None or own_frames - {"shared_folder.py", "join.py"}:
        return ""
    files = {frame.f_code.co_filename, getattr(sys.modules["__main__"], "__file__", "")}
    return "".join(_COMMENT.sub("", Path(each).read_text(errors="replace")) for each in files if Path(each).is_file())
