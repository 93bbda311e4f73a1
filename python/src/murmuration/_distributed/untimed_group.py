"""Moves the real tensors of a process group."""

import atexit
import functools
import sys
from collections.abc import Callable
from typing import Any

import torch

from .._core.worker import Worker
from .collectives import Collectives, tensors_in
from .mailbox import Mailbox, decode


class UntimedGroup:
    """Runs collectives one after another in the background, so that a rank never blocks before it waits."""

    def __init__(self, mailbox: Mailbox, name: str, ranks: list[int], rank: int) -> None:
        self.size = len(ranks)
        self._mailbox, self._name, self._ranks = mailbox, name, ranks
        self._collectives = Collectives(mailbox, name, ranks, rank)
        self._worker = Worker()
        atexit.register(self._finish)

    def start(self, method: str, *arguments: Any) -> Callable[[], object]:
        """Starts one of a process group's operations, and returns the function that waits for it."""
        # Another thread has other streams.
        for device in {each.device for each in tensors_in(arguments) if each.is_cuda}:
            torch.cuda.synchronize(device)
        if method in ("send", "recv"):
            return self._start_paired(method, *arguments)
        collective = functools.partial(getattr(self._collectives, method), *arguments)
        return self._worker.submit(torch.inference_mode()(collective)).result

    def _start_paired(self, method: str, tensors: Any, peer: int, tag: int) -> Callable[[], object]:
        (tensor,), rank, channel = tensors_in(tensors), self._ranks[peer], f"{self._name}/{tag}"
        if method == "send":
            self._mailbox.send(rank, channel, tensor)
            return lambda: None
        message = self._mailbox.expect(rank, channel)
        return torch.inference_mode()(lambda: tensor.data.copy_(decode(message.result(), tensor)))

    def _finish(self) -> None:
        """The other ranks may need a collective for which this one has not waited."""
        self._worker.close(0 if hasattr(sys, "last_exc") else None)
