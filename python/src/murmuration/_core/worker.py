"""A thread that works in the background while the loop trains on."""

import queue
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any


class Worker:
    """Runs tasks in order. Unlike an executor's thread, it does not keep the interpreter from exiting."""

    def __init__(self) -> None:
        self._tasks: queue.SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="murmuration-sync", daemon=True)
        self._thread.start()

    def submit[T](self, task: Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()
        self._tasks.put((future, task))
        return future

    def close(self, timeout: float | None) -> None:
        """Gives the remaining tasks this many seconds, or as long as they take."""
        self._tasks.put(None)
        self._thread.join(timeout)

    def _run(self) -> None:
        for future, task in iter(self._tasks.get, None):
            try:
                future.set_result(task())
            except BaseException as error:
                future.set_exception(error)


class InlineWorker:
    """Runs each task at once, so that a simulated loop does not depend on the timing of threads."""

    def submit[T](self, task: Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()
        try:
            future.set_result(task())
        except Exception as error:
            future.set_exception(error)
        return future

    def close(self, timeout: float) -> None:
        pass
