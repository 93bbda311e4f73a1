"""Memory that the client and its peer process both map."""

import contextlib
import ctypes
import mmap
import os
import shutil
import tempfile
import uuid
import weakref

from .errors import MurmurationError

WORD_BYTES = 4
SHARED_MEMORY_FOLDER = "/dev/shm"
MAX_SHARE = 1 / 32
"""The most that a file takes of the free space there. Data loaders need the rest, and Docker's default is 64 MB."""
_MFD_CLOEXEC = 1


class SharedMemory:
    """32-bit words in a file that the peer opens by its `path`. On Linux, they take no room in /dev/shm."""

    def __init__(self, size: int) -> None:
        self.size = size
        descriptor, self.path = _create_file(WORD_BYTES * size)
        self.unlink = weakref.finalize(self, _remove_file, descriptor, self.path, os.getpid())
        """Call once the peer has opened the file."""
        self._bytes = memoryview(mmap.mmap(descriptor, WORD_BYTES * size))

    def words(self, count: int, at: int = 0) -> memoryview:
        return self._bytes[WORD_BYTES * at : WORD_BYTES * (at + count)]


class SharedBuffer:
    """A vector of a stage. It grows, but does not keep its values then."""

    def __init__(self) -> None:
        self.size = 0
        self._memory: SharedMemory | None = None

    @property
    def memory(self) -> SharedMemory:
        assert self._memory is not None
        return self._memory

    def reserve(self, size: int) -> None:
        if size > self.size:
            self._memory, self.size = SharedMemory(size), size

    def before_request(self, count: int) -> None:
        """Called before the peer reads this many words. A subclass that works on a copy updates `memory` here."""

    def after_response(self, count: int) -> None:
        """Called after the peer has written this many words."""


def _create_file(size: int) -> tuple[int, str]:
    with contextlib.suppress(AttributeError, OSError):
        return _reserved(*_open_anonymous(), size)
    with contextlib.suppress(OSError):
        if size <= MAX_SHARE * shutil.disk_usage(SHARED_MEMORY_FOLDER).free:
            return _reserved(*_open_in(SHARED_MEMORY_FOLDER), size)
    try:
        return _reserved(*_open_in(tempfile.gettempdir()), size)
    except OSError as error:
        problem = f"cannot create {size:,} bytes of shared memory in {tempfile.gettempdir()}: {error.strerror}"
        raise MurmurationError("STATE_UNUSABLE", f"{problem}; free some space there, or set TMPDIR") from None


def _open_anonymous() -> tuple[int, str]:
    folder = os.path.realpath("/proc/self/fd")
    # A process that has changed its user hides its descriptors from its children.
    if os.stat(folder).st_uid != os.geteuid():
        raise PermissionError(folder)
    # The builds of conda-forge and uv have no `os.memfd_create`, because they target an older C library.
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(b"murmuration", _MFD_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), "memfd_create failed")
    return descriptor, f"{folder}/{descriptor}"


def _open_in(folder: str) -> tuple[int, str]:
    path = os.path.join(folder, f"murmur-{uuid.uuid4()}")
    # Windows cannot delete a mapped file, unless it was opened to be deleted with its last handle.
    # It also flushes every change to the disk, unless the file is marked as short-lived.
    temporary = getattr(os, "O_TEMPORARY", 0) | getattr(os, "O_SHORT_LIVED", 0)
    return os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | temporary, 0o600), path


def _reserved(descriptor: int, path: str, size: int) -> tuple[int, str]:
    """Writes the whole file, because a mapped page that cannot be stored kills the process."""
    zeros = memoryview(bytes(2**20))
    try:
        while size > 0:
            size -= os.write(descriptor, zeros[:size])
    except OSError:
        _remove_file(descriptor, path, os.getpid())
        raise
    return descriptor, path


def _remove_file(descriptor: int, path: str, owner: int) -> None:
    if os.getpid() == owner:
        with contextlib.suppress(OSError):
            os.unlink(path)
        os.close(descriptor)
