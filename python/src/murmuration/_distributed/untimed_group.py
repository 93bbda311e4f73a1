"""Moves the real tensors of a process group."""

import atexit
import functools
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Any

import torch

from .collectives import Collectives, tensors_in
from .mailbox import Mailbox, decode


class UntimedGroup:
    """Runs collectives one after another in the background, so that a rank never blocks before it waits."""

    def __init__(self, mailbox: Mailbox, name: str, ranks: list[int], rank: int) -> None:
        self.size = len(ranks)
        self._mailbox, self._name, self._ranks = mailbox, name, ranks
        self._collectives = Collectives(mailbox, name, ranks, rank)
        self._queue: SimpleQueue[tuple[Callable[[], None], Future[None]] | None] = SimpleQueue()
        # An executor would keep a rank that has failed from exiting.
        self._worker = threading.Thread(target=self._work, daemon=True)
        self._worker.start()
        atexit.register(self._finish)

    def start(self, method: str, *arguments: Any) -> Callable[[], object]:
        """Starts one of a process group's operations, and returns the function that waits for it."""
        # Another thread has other streams.
        for device in {each.device for each in tensors_in(arguments) if each.is_cuda}:
            torch.cuda.synchronize(device)
        if method in ("send", "recv"):
            return self._start_paired(method, *arguments)
        done = Future[None]()
        self._queue.put((functools.partial(getattr(self._collectives, method), *arguments), done))
        return done.result

    def _start_paired(self, method: str, tensors: Any, peer: int, tag: int) -> Callable[[], object]:
        (tensor,), rank, channel = tensors_in(tensors), self._ranks[peer], f"{self._name}/{tag}"
        if method == "send":
            self._mailbox.send(rank, channel, tensor)
            return lambda: None
        message = self._mailbox.expect(rank, channel)
        return torch.inference_mode()(lambda: tensor.data.copy_(decode(message.result(), tensor)))

    @torch.inference_mode()
    def _work(self) -> None:
        for collective, done in iter(self._queue.get, None):
            try:
                collective()
            except Exception as error:
                done.set_exception(error)
            else:
                done.set_result(None)

    def _finish(self) -> None:
        """The other ranks may need a collective for which this one has not waited."""
        self._queue.put(None)
        if not hasattr(sys, "last_exc"):
            self._worker.join()
