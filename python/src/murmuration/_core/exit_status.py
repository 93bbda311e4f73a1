"""Fails the process if its work has not been saved, and there was no call that could raise the error."""

import functools
import multiprocessing
import os
import sys
import threading
import traceback
from types import CodeType

from .errors import MurmurationError

FAILURE = 1
# The system keeps only the lowest byte of a status.
STATUSES = 256
# The IDs of `sys.monitoring` that Python does not set aside for a kind of tool.
SPARE_TOOLS = (4, 3)

_unsaved: dict[str, MurmurationError] = {}
_script: CodeType | None = None
_has_chosen_failure = False


def record(subject: str, failure: MurmurationError) -> None:
    """A later failure replaces one with the same subject, such as a state folder."""
    _unsaved[subject] = failure


def forget(folder: str) -> None:
    """Call it when a later peer takes over the state folder."""
    _unsaved.pop(folder, None)


def is_forked_process() -> bool:
    """Whether `multiprocessing` has forked this process, and so will end it with `os._exit`."""
    return multiprocessing.parent_process() is not None and multiprocessing.get_start_method() != "spawn"


def watch_script() -> None:
    """Notes whether the script exits with a nonzero status of its own, on which a preempted job may depend.

    An exit handler cannot see that status. It is in the `SystemExit` that leaves the main thread's outermost frame, or
    the `run` of a forked process. If other tools have taken the spare IDs, it stays unknown, and unsaved work replaces
    it with `FAILURE`.
    """
    global _script
    if is_forked_process():
        _script = type(multiprocessing.current_process()).run.__code__
    elif (top := sys._current_frames().get(threading.main_thread().ident or 0)) is not None:
        _script = [frame for frame, _ in traceback.walk_stack(top)][-1].f_code
    _watch_exits()


@functools.cache
def _watch_exits() -> None:
    def on_unwind(code: CodeType, _offset: int, error: BaseException) -> None:
        global _has_chosen_failure
        if code is _script and isinstance(error, SystemExit):
            _has_chosen_failure = isinstance(error.code, int) and error.code % STATUSES != 0

    if (tool := next((each for each in SPARE_TOOLS if sys.monitoring.get_tool(each) is None), None)) is not None:
        sys.monitoring.use_tool_id(tool, "murmuration")
        sys.monitoring.register_callback(tool, sys.monitoring.events.PY_UNWIND, on_unwind)
        sys.monitoring.set_events(tool, sys.monitoring.events.PY_UNWIND)


def fail_if_unsaved() -> None:
    """Call it from an exit handler."""
    for failure in _unsaved.values():
        print(f"murmuration: {failure.code}: {failure}", file=sys.stderr)
    # After an exception, the process fails anyway.
    fails = bool(_unsaved) and not _has_chosen_failure and not hasattr(sys, "last_value")
    _unsaved.clear()
    if fails and is_forked_process():
        for stream in sys.stdout, sys.stderr:
            stream.flush()
        os._exit(FAILURE)
    elif fails:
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
