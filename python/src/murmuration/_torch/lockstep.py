"""Keeps the ranks of a DDP job within about one pass of each other, which scripts take for granted."""

import atexit
import contextlib
import functools
import re
import sys
from typing import Any

import torch
import torch.distributed as dist

from .._core.errors import MurmurationError
from .group import host_group, script_timeout

# With a shorter interval, the ranks would wait for the latency of the link.
MIN_INTERVAL = 2
RANK_ENDED = (
    "another rank has ended before this one; if it has not failed, it decided alone to stop, on a score of its own "
    "replica; under join_ddp the replicas differ, so all-reduce the score before each decision such as early stopping"
)


class Lockstep:
    """An asynchronous barrier every half pass. A rank goes on once all ranks have entered the previous barrier.

    It counts the backward passes that DDP would all-reduce. Unlike optimizer steps, which a `GradScaler` may skip and
    `model.join()` does not replay, those are the same on all ranks. The barrier is an all-reduce of the next interval,
    in a group of its own, because the script's collectives come at other times.
    """

    def __init__(self) -> None:
        self._group: Any = dist.new_group(backend="gloo", timeout=script_timeout())
        self._work: Any = None
        self._interval = torch.tensor(MIN_INTERVAL, device="cpu")
        # The backward passes until the next barrier, or 0 once some rank has released the others.
        self._remaining = 0
        atexit.register(self._complete)

    def start(self) -> None:
        """All ranks call this."""
        self.release()
        self._wait()
        self._work, self._remaining = None, 1

    def advance(self, pass_steps: int) -> None:
        if self._remaining != 1:
            self._remaining = max(0, self._remaining - 1)
        elif (interval := self._wait()) > 0:
            self._enter(max(MIN_INTERVAL, pass_steps // 2))
            self._remaining = interval
        else:
            self._remaining = 0

    def release(self) -> None:
        """Lets the other ranks go on without this one. A loop on `swarm.done` ends at another step on each rank."""
        remaining, self._remaining = self._remaining, 0
        if remaining > 0 and dist.is_initialized() and self._wait() > 0:
            self._enter(0)

    def _enter(self, interval: int) -> None:
        self._interval = torch.tensor(interval, device="cpu")
        self._work = dist.all_reduce(self._interval, dist.ReduceOp.MIN, self._group, async_op=True)

    def _wait(self) -> int:
        """Returns the shortest interval that a rank has entered the last barrier with."""
        if self._work is None:
            return MIN_INTERVAL
        try:
            self._work.wait()
        except RuntimeError as error:
            late = "another rank has not reached this step within the timeout of the process group; raise that timeout"
            raise MurmurationError("PEER_FAILED", RANK_ENDED if is_closed_connection(error) else late) from error
        return int(self._interval)

    def _complete(self) -> None:
        # Gloo may abort a process that exits during a collective. A rank that has failed reports that itself.
        if self._work is not None and not hasattr(sys, "last_value"):
            with contextlib.suppress(RuntimeError):
                self._work.wait()


@functools.lru_cache(maxsize=1)
def lockstep_of(world: Any) -> Lockstep:
    # This checks that the ranks can connect with Gloo.
    host_group(world)
    return Lockstep()


def is_closed_connection(error: BaseException | None) -> bool:
    return type(error) is not MurmurationError and bool(re.search("Connection (closed|reset) by", str(error)))
