"""The swarm of a DDP job, whose script knows nothing of it."""

import sys

import torch
from torch import Tensor

from .._core.logging import info, warn
from .._core.membership import Summary
from .._core.peer import BestModel
from .group import script_timeout
from .lockstep import RANK_ENDED, Lockstep, is_closed_connection
from .swarm import Swarm

# The distance from the shared model is estimated from every this many weights.
SAMPLE_STRIDE = 101


class DdpSwarm(Swarm):
    """A DDP script has no reason to call `finish`, so ending without it is no mistake."""

    # DDP accepts ranks that read the same batches.
    _refuses_same_batches = False

    def begin(self, lockstep: Lockstep) -> None:
        self._lockstep = lockstep
        self._start = self._sample_replica() if self.is_main else None
        self._timeout = script_timeout().total_seconds()
        self._cleanup.callback(_explain_closed_connection)

    def leave(self) -> None:
        if not self._has_left:
            self._lockstep.release()
        super().leave()

    def _finish(self, timeout: float | None, best: BestModel | None = None) -> Summary:
        if not self._ended.is_set():
            # The end of `model.join()` loads the last rank's weights on the others.
            with self._requesting():
                self._lockstep.release()
                self._weights.step_size.before_step()
                self._syncs.settle()
        return super()._finish(self._timeout if timeout is None else timeout, best)

    def _before_exit(self) -> None:
        if self._start is None or self._syncs.peer is None:
            return
        # A script that has loaded its best weights does not want the shared model.
        self._weights.step_size.before_step()
        if self._weights.take_load():
            return
        shared = _Sample(self._syncs.peer.trainable().size)
        self._syncs.peer.read_shared(shared)
        distance = (self._sample_replica() - shared.values).norm() / (shared.values - self._start).norm()
        if distance.isfinite():
            info(
                f"the replica of rank 0 differs from the shared model by {distance:.1%} of that model's change in this "
                "run; to save the shared model itself, call finish on the result of join_ddp first, on all ranks"
            )

    def _sample_replica(self) -> Tensor:
        assert self._syncs.peer is not None
        region = self._syncs.peer.trainable()
        sample, chunk = _Sample(region.size), memoryview(bytearray(4 * min(region.size, 2**20)))
        for offset in range(0, region.size, 2**20):
            words = chunk[: 4 * (region.size - offset)]
            region.read(offset, words)
            sample.write(offset, words)
        return sample.values


def _explain_closed_connection() -> None:
    if is_closed_connection(getattr(sys, "last_value", None)):
        warn(RANK_ENDED)


class _Sample:
    """Implements `Region`. Keeps a fraction of the weights that are written to it."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.values = torch.zeros(-(-size // SAMPLE_STRIDE), dtype=torch.float32, device="cpu")

    def read(self, offset: int, into: memoryview) -> None:
        raise NotImplementedError

    def write(self, offset: int, words: memoryview) -> None:
        kept = torch.frombuffer(words, dtype=torch.float32)[-offset % SAMPLE_STRIDE :: SAMPLE_STRIDE]
        first = -(-offset // SAMPLE_STRIDE)
        self.values[first : first + len(kept)] = kept
