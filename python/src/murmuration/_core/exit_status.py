"""Fails the process if its work has not been saved, and there was no call that could raise the error."""

import dis
import os
import sys
import threading
import traceback
from collections.abc import Callable

from .errors import MurmurationError

FAILURE = 1

_unsaved: dict[str, MurmurationError] = {}


def record(subject: str, failure: MurmurationError) -> None:
    """A later failure replaces one with the same subject, such as a state folder."""
    _unsaved[subject] = failure


def forget(folder: str) -> None:
    """Call it when a later peer takes over the state folder."""
    _unsaved.pop(folder, None)


def watch_script() -> Callable[[], bool]:
    """Returns a function that tells whether the script has run to its end, and so is about to exit with 0.

    An exit handler cannot see the status of `sys.exit`, which must be kept: a preempted job may depend on it.
    """
    top = sys._current_frames().get(threading.main_thread().ident or 0)
    outermost = [frame for frame, _ in traceback.walk_stack(top)][-1:] if top else []
    return lambda: any(dis.opname[each.f_code.co_code[each.f_lasti]].startswith("RETURN_") for each in outermost)


def fail_if_unsaved() -> None:
    """Call it from an exit handler."""
    for failure in _unsaved.values():
        print(f"murmuration: {failure.code}: {failure}", file=sys.stderr)
    # After an exception, the process fails anyway.
    if _unsaved and not hasattr(sys, "last_value"):
        vars(sys)["_murmuration_exit"] = _FailingExit()


class _FailingExit:
    """An exit handler cannot set the status, and `os._exit` in it would skip the other handlers and lose buffered
    writes. Python clears `sys` after all other modules, so an attribute of it can end the process when that is safe.
    """

    def __init__(self) -> None:
        self._exit, self._status = os._exit, FAILURE

    def __del__(self) -> None:
        self._exit(self._status)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_unsaved.clear)
