"""Keeps the ranks of a DDP job within about one pass of each other, which scripts take for granted."""

from __future__ import annotations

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
    `model.join()` does not replay, those are the same on all ranks.
    """

    def __init__(self) -> None:
        self._barrier = _barrier_of(dist.group.WORLD)
        self._remaining = 1
        self._entered: tuple[Any, torch.Tensor] | None = None

    def advance(self, pass_steps: int) -> None:
        self._remaining -= 1
        if self._remaining > 0:
            return
        self._remaining = MIN_INTERVAL if self._entered is None else _wait(*self._entered)
        self._entered = self._barrier.enter(max(MIN_INTERVAL, pass_steps // 2))


class _Barrier:
    """It has a group of its own, because the script's collectives come at other times."""

    def __init__(self) -> None:
        self._group: Any = dist.new_group(backend="gloo", timeout=script_timeout())
        self._work: Any = None
        atexit.register(self._complete)

    def enter(self, interval: int) -> tuple[Any, torch.Tensor]:
        """Returns the work, and a tensor that will hold the shortest of the ranks' intervals."""
        shortest = torch.tensor(interval, device="cpu")
        self._work = dist.all_reduce(shortest, dist.ReduceOp.MIN, self._group, async_op=True)
        return self._work, shortest

    def _complete(self) -> None:
        # Gloo may abort a process that exits during a collective. A rank that has failed reports that itself.
        if self._work is not None and not hasattr(sys, "last_value"):
            with contextlib.suppress(RuntimeError):
                self._work.wait()


@functools.lru_cache(maxsize=1)
def _barrier_of(world: Any) -> _Barrier:
    # This checks that the ranks can connect with Gloo.
    host_group(world)
    return _Barrier()


def is_closed_connection(error: BaseException | None) -> bool:
    return type(error) is not MurmurationError and bool(re.search("Connection (closed|reset) by", str(error)))


def _wait(work: Any, interval: torch.Tensor) -> int:
    try:
        work.wait()
    except RuntimeError as error:
        late = "another rank has not reached this step within the timeout of the process group; raise that timeout"
        raise MurmurationError("PEER_FAILED", RANK_ENDED if is_closed_connection(error) else late) from error
    return int(interval)
