"""Runs a setup function once per process, even if peers in several threads need it at the same time."""

import functools
import threading
from collections.abc import Callable


def once(function: Callable[[], None]) -> Callable[[], None]:
    """Like `functools.cache`, which alone would call the function again while its first call is still running."""
    cached, lock = functools.cache(function), threading.Lock()

    @functools.wraps(function)
    def call() -> None:
        with lock:
            cached()

    return call
