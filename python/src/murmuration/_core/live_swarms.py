"""The peers of this process that have not left, so that a notebook cell that is run again can replace its peer."""

import atexit
import multiprocessing.util
import os
import re
import sys
import threading
from collections.abc import Hashable, Iterable, Mapping
from typing import Any, Protocol

from . import exit_status
from .logging import warn

_PLACE = ("listen", "join", "relay", "invite", "shard")


class _Member(Protocol):
    def _before_exit(self) -> None: ...

    def _leave(self, reason: str) -> None: ...

    def _abandon(self, reason: str) -> None: ...


_live: dict[_Member, frozenset[Hashable]] = {}


def replace(swarm: _Member, parameters: Iterable[object], options: Mapping[str, Any]) -> None:
    """Registers a new peer, and makes earlier ones leave that have its parameters, port, state folder or place."""
    exit_status.watch_script()
    if exit_status.is_forked_process():
        # Such a process drops the exit handlers of its parent. The lowest priority runs after its queues are flushed.
        multiprocessing.util.Finalize(None, _leave_all, exitpriority=-sys.maxsize)
    resources = _resources_of(parameters, options)
    for earlier, held in list(_live.items()):
        if not held.isdisjoint(resources):
            warn("this process had joined already, so its earlier peer is leaving")
            earlier._leave("the script has joined again")
    _live[swarm] = resources


def unregister(swarm: _Member) -> None:
    _live.pop(swarm, None)


def _resources_of(parameters: Iterable[object], options: Mapping[str, Any]) -> frozenset[Hashable]:
    place = [options.get(name) or os.environ.get(f"MURMUR_{name.upper()}") for name in _PLACE]
    held: list[object] = [each for each in options.get("listen", []) if not re.search("[:/]0$", each)]
    if "state" in options:
        held.append(os.path.abspath(options["state"]))
    if options.get("peers", 1) > 1 or any(each for name, each in zip(_PLACE, place) if name != "listen"):
        held.append((options.get("name"), place))
    # Peers in different threads run side by side on purpose.
    thread = threading.current_thread()
    return frozenset([*map(id, parameters), *((thread, repr(each)) for each in held)])


@atexit.register
def _on_exit() -> None:
    if not exit_status.is_forked_process():
        _leave_all()


def _leave_all() -> None:
    for swarm in list(_live):
        # After an exception, its traceback is the better explanation.
        if not hasattr(sys, "last_value"):
            swarm._before_exit()
        swarm._abandon("the script has ended")
    exit_status.fail_if_unsaved()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_live.clear)
