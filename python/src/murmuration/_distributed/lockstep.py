"""What the ranks of a rival agree on outside of the simulated links."""

import hashlib
import json
from collections.abc import Iterable
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from .._core.errors import MurmurationError

ACTIONS = ("takes another step", "evaluates", "finishes")


class Lockstep:
    def __init__(self) -> None:
        world: Any = dist.group.WORLD
        self._group = world.untimed

    def meet(self, action: str, wants_stop: bool) -> bool:
        """Returns whether any rank wants to stop. Ranks that do different things would wait for each other forever."""
        actions, stops = zip(*torch.stack(self._gather(torch.tensor([ACTIONS.index(action), wants_stop]))).tolist())
        if len(set(actions)) > 1:
            other = next(rank for rank, each in enumerate(actions) if each != actions[0])
            problem = f"peer 0 {ACTIONS[actions[0]]} while peer {other} {ACTIONS[actions[other]]}"
            hint = "a synchronous method needs the same steps on all peers, so pass max_steps, or drop_last=True"
            raise MurmurationError("CONFIG_INVALID", f"strategy: {problem}; {hint}")
        return any(stops)

    def share(self, value: Any) -> list[Any]:
        """Returns the JSON values of all ranks."""
        text = json.dumps(value).encode()
        size = int(max(map(int, self._gather(torch.tensor([len(text)])))))
        padded = torch.frombuffer(bytearray(text.ljust(size)), dtype=torch.uint8)
        return [json.loads(bytes(each.tolist())) for each in self._gather(padded)]

    def are_equal(self, tensors: Iterable[Tensor]) -> bool:
        return len(set(self.share(digest_of(tensors)))) == 1

    def mean(self, own: Tensor) -> Tensor:
        mean: Tensor = own / self._group.size
        self._group.start("allreduce", mean)()
        return mean

    def _gather(self, own: Tensor) -> list[Tensor]:
        gathered = [torch.empty_like(own) for _ in range(self._group.size)]
        self._group.start("allgather", gathered, own)()
        return gathered


def digest_of(tensors: Iterable[Tensor]) -> str:
    digest = hashlib.blake2b(digest_size=8)
    for each in tensors:
        digest.update(each.detach().cpu().contiguous().view(-1).view(torch.uint8).numpy())
    return digest.hexdigest()
