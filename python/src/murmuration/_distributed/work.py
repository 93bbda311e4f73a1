"""Reports when a script waits for an operation, so that what it computes until then overlaps with the transfer."""

import threading
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist

from . import trace
from .operations import refusal


class _Callbacks(threading.local):
    """Gloo runs the callbacks of a future on its own threads. Here they run at once, so their waits must not count."""

    issued: list[int] | None = None
    """The operations of the callback that is running."""


_callbacks = _Callbacks()


def _wait_for(operations: list[int]) -> None:
    if _callbacks.issued is None:
        trace.record("wait", operations=operations)


class SimulatedWork(dist.Work):
    def __init__(self, wait: Callable[[], object], operation: int, result: Any) -> None:
        super().__init__()
        self._wait: Callable[[], object] | None = wait
        self._operation, self._result = operation, result
        if _callbacks.issued is not None:
            _callbacks.issued.append(operation)

    def wait(self, timeout: Any = None) -> bool:
        _wait_for([self._operation])
        self._complete()
        return True

    def get_future(self) -> torch.futures.Future[Any]:
        self._complete()
        trace.record("future", operation=self._operation)
        return _Future(self._result, [self._operation])

    def result(self) -> Any:
        return self._result

    def is_completed(self) -> bool:
        raise refusal("Work.is_completed", "call wait after a fixed number of steps")

    def _complete(self) -> None:
        # A second wait for a recv would overwrite its tensor.
        wait, self._wait = self._wait, None
        if wait is not None:
            wait()


class _Future(torch.futures.Future[Any]):
    """Its value is there, but its operations may still be running on the virtual clock."""

    def __init__(self, value: Any, operations: list[int]) -> None:
        super().__init__()
        self._operations = operations
        self.set_result(value)

    def wait(self) -> Any:
        _wait_for(self._operations)
        return super().wait()

    def value(self) -> Any:
        return self.wait()

    def done(self) -> bool:
        raise refusal("Future.done", "call wait after a fixed number of steps")

    def then[S](self, callback: Callable[[Any], S]) -> torch.futures.Future[S]:
        outer, issued = _callbacks.issued, list[int]()
        _callbacks.issued = issued
        try:
            value = callback(self)
        finally:
            _callbacks.issued = outer
        if outer is not None:
            outer.extend(issued)
        return _Future(value, [*self._operations, *issued])

    def add_done_callback(self, callback: Callable[[Any], None]) -> None:
        self.then(callback)
