"""The swarm of a DDP job, whose script knows nothing of it."""

import sys

from .._core import exit_status
from .._core.errors import MurmurationError
from .._core.logging import warn
from .._core.membership import Summary
from .._core.peer import BestModel
from .group import script_timeout
from .lockstep import RANK_ENDED, Lockstep, is_closed_connection
from .swarm import Swarm

UNFINISHED = (
    "join_ddp: the training ended without finish, so any model that the script has saved is one rank's replica, which "
    "lacks the latest steps of the others; assign the result of join_ddp to swarm, and call swarm.finish() on all "
    "ranks before the last save, or swarm.leave() if the replica is enough"
)


class DdpSwarm(Swarm):
    """Only the script knows its last step. A `finish` at a guessed one could wait for a rank in a collective."""

    # DDP accepts ranks that read the same batches.
    _refuses_same_batches = False

    def begin(self, lockstep: Lockstep) -> None:
        self._lockstep = lockstep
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
        if not (self.is_main and self._has_stepped) or self._summary is not None:
            return
        # A script that has loaded its best weights does not want the shared model.
        self._weights.step_size.before_step()
        if not self._weights.take_load():
            exit_status.record("join_ddp", MurmurationError("CONFIG_INVALID", UNFINISHED))


def _explain_closed_connection() -> None:
    if is_closed_connection(getattr(sys, "last_value", None)):
        warn(RANK_ENDED)
