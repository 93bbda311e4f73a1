"""Keeps peers on one file system from overwriting and deleting each other's checkpoints."""

import contextlib
import os
from typing import Any

from filelock import FileLock, Timeout

from ..._core.logging import info
from ..group import Group
from ..swarm import Swarm

# The Trainer does not push names that begin with an underscore to the Hub.
LOCK_NAME = "_murmuration.lock"
SUBFOLDER_PREFIX = "_shard-"
# The owner writes its last checkpoint as soon as all peers have finished. It may belong to another run, though.
OWNER_TIMEOUT_SECONDS = 120


class OutputFolder:
    """The first peer to lock a folder saves in it until it leaves. Any other saves in a subfolder of its own."""

    def __init__(self, folder: str | os.PathLike[str], swarm: Swarm) -> None:
        folder = os.fspath(folder)
        # An earlier run of this process may have moved to the subfolder already.
        if os.path.basename(folder).startswith(SUBFOLDER_PREFIX):
            folder = os.path.dirname(folder)
        self._lock = FileLock(os.path.join(folder, LOCK_NAME), thread_local=False)
        self._is_shared = False
        self.path: str = Group().lead(lambda: self._claim(folder, swarm))["path"]

    def wait_for_owner(self) -> None:
        """Waits until the peer that owns the folder has written its last checkpoint, so that any peer can read it."""
        if self._is_shared:
            with contextlib.suppress(Timeout), self._lock.acquire(OWNER_TIMEOUT_SECONDS):
                pass

    def _claim(self, folder: str, swarm: Swarm) -> dict[str, Any]:
        try:
            os.makedirs(folder, exist_ok=True)
            self._lock.acquire(timeout=0)
            swarm._cleanup.callback(self._lock.release)
            return {"path": folder}
        except Timeout:
            self._is_shared = True
        except (OSError, NotImplementedError):
            # Without locks, there is no way to find out whether the folder is shared.
            if swarm.shard == 0:
                return {"path": folder}
        path = os.path.join(folder, f"{SUBFOLDER_PREFIX}{swarm.shard}")
        info(f"another peer saves in {folder}, so this one saves in {path}")
        return {"path": path}
