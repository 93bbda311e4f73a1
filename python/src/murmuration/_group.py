"""Lets a torch.distributed group act as one peer."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import torch.distributed as dist

from ._errors import MurmurationError
from ._model import ModelTensor


class Group:
    """The processes that share one peer. Rank 0 talks to the swarm. Without a process group, this process is alone."""

    def __init__(self) -> None:
        self.is_distributed = dist.is_available() and dist.is_initialized() and dist.get_world_size() > 1
        self.rank = dist.get_rank() if self.is_distributed else 0
        self.is_leader = self.rank == 0

    def lead(self, action: Callable[[], dict[str, Any]]) -> dict[str, Any]:
        """Runs `action` on rank 0, and gives every rank its result or its error."""
        if not self.is_distributed:
            return action()
        outcome: list[Any] = [None]
        if self.is_leader:
            try:
                outcome[0] = action()
            except MurmurationError as error:
                outcome[0] = error
            dist.broadcast_object_list(outcome, src=0)
        while outcome[0] is None:
            dist.broadcast_object_list(outcome, src=0)
        if isinstance(outcome[0], MurmurationError):
            raise outcome[0]
        result: dict[str, Any] = outcome[0]
        return result

    def keep_waiting(self) -> None:
        """Call periodically during a long `action`. It completes the other ranks' collective before that times out."""
        dist.broadcast_object_list([None], src=0)

    def broadcast(self, tensors: Sequence[ModelTensor]) -> None:
        """Gives every rank the tensors of rank 0."""
        for each in tensors if self.is_distributed else ():
            values = each.data.contiguous()
            dist.broadcast(values, src=0)
            each.data.copy_(values)
