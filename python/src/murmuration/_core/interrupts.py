"""Extends the script's signal handlers while the loop waits for its peer."""

import contextlib
import signal
import threading
from collections.abc import Callable, Iterator
from types import FrameType


@contextlib.contextmanager
def deferred_interrupt() -> Iterator[None]:
    """Delivers a first SIGINT at the end of the block, and a second one at once. A notebook can then train on."""
    handler = signal.getsignal(signal.SIGINT)
    # Python runs signal handlers only on the main thread.
    if threading.current_thread() is not threading.main_thread() or not callable(handler):
        yield
        return
    deferred: list[FrameType | None] = []

    def defer(number: int, frame: FrameType | None) -> None:
        if deferred:
            deferred.clear()
            handler(number, frame)
        else:
            deferred.append(frame)

    signal.signal(signal.SIGINT, defer)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, handler)
        if deferred:
            handler(signal.SIGINT, deferred.pop())


@contextlib.contextmanager
def on_sigterm(callback: Callable[[], None]) -> Iterator[None]:
    """Calls a function before the script's own handler. Without such a handler, the signal ends the process."""
    handler = signal.getsignal(signal.SIGTERM)
    if threading.current_thread() is not threading.main_thread() or not callable(handler):
        yield
        return

    def notify(number: int, frame: FrameType | None) -> None:
        callback()
        handler(number, frame)

    signal.signal(signal.SIGTERM, notify)
    try:
        yield
    finally:
        if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) is notify:
            signal.signal(signal.SIGTERM, handler)
