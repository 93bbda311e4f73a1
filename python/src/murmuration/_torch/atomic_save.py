"""Keeps copies of a script from corrupting a file that they all write with `torch.save`."""

import contextlib
import functools
import os
import shutil
import tempfile
from collections.abc import Iterator
from typing import Any

import torch


@functools.cache
def make_saves_atomic() -> None:
    """Makes `torch.save` replace its file in one step. This outlasts the swarm, because scripts save after `finish`."""
    save = torch.save

    @functools.wraps(save)
    def atomic_save(obj: object, f: Any, *args: Any, **kwargs: Any) -> None:
        with _replacing(f) as target:
            save(obj, target, *args, **kwargs)

    torch.save = atomic_save


@contextlib.contextmanager
def _replacing(file: Any) -> Iterator[Any]:
    """Yields a temporary path that then replaces `file`, or `file` itself if it is no file that can be replaced."""
    path = os.path.realpath(file) if isinstance(file, (str, os.PathLike)) else None
    if path is None or not _is_replaceable(path):
        yield file
        return
    with tempfile.TemporaryDirectory(prefix=".saving-", dir=os.path.dirname(path)) as folder:
        # The archive contains the name of its file.
        temporary = os.path.join(folder, os.path.basename(file))
        yield temporary
        with contextlib.suppress(OSError):
            shutil.copymode(path, temporary)
        try:
            os.replace(temporary, path)
        except OSError:
            # The file is a mount point, or is open on Windows.
            shutil.copyfile(temporary, path)


def _is_replaceable(path: str) -> bool:
    is_writable_file = os.path.isfile(path) and os.access(path, os.W_OK)
    return (is_writable_file or not os.path.exists(path)) and os.access(os.path.dirname(path), os.W_OK)
