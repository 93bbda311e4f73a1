"""Does the work of DDP's all-reduce with a swarm."""

from collections.abc import Sequence
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer

from .._core.arguments import options_of
from .ddp_checks import require_even_inputs
from .ddp_places import place_of
from .ddp_swarm import DdpSwarm
from .group import Group
from .lockstep import lockstep_of
from .rate_scale import RateScale


class DdpJob:
    """One rank's part in a job. It holds no DDP wrapper, so that the script can drop those."""

    swarm: DdpSwarm

    def __init__(
        self,
        model: nn.Module,
        optimizers: Sequence[Optimizer],
        sites: Sequence[Sequence[int]],
        is_local: bool,
        options: dict[str, Any],
    ) -> None:
        self._model, self._optimizers, self._is_local = model, optimizers, is_local
        self._group = Group.among(sites)
        self._shard = next(index for index, ranks in enumerate(sites) if dist.get_rank() in ranks)
        self._has_shared_machines = any(len(ranks) > 1 for ranks in sites)
        # As under DDP, every rank counts alike.
        batch_size = self._group.size if len(set(map(len, sites))) > 1 else None
        self._options = {**options, "peers": len(sites), "shard": self._shard, "batch_size": batch_size}
        self._lockstep = lockstep_of(dist.group.WORLD)
        self._scale = RateScale(model, optimizers, self._group)
        self._join(step=None)

    def reduce(self, ddp: DistributedDataParallel, bucket: Any) -> torch.futures.Future[Tensor]:
        """All-reduces a bucket within the site. DDP calls this at the same points on all ranks."""
        if self._has_shared_machines:
            require_even_inputs(ddp)
        if self.swarm._summary is not None:
            self._join(self.swarm.steps)
        group, scale, key, gradients = self._group, self._scale, (id(ddp), bucket.index()), bucket.buffer()

        def record(done: torch.futures.Future[Any]) -> Tensor:
            done.wait()
            scale.record_gradients(key, gradients)
            return gradients  # type: ignore[no-any-return]

        reduced: torch.futures.Future[Any] = torch.futures.Future()
        if group.is_distributed:
            reduced = dist.all_reduce(gradients.div_(group.size), group=group.process_group, async_op=True).get_future()
        else:
            reduced.set_result(None)
        if bucket.is_last():
            scale.record_loss()
            self._lockstep.advance(self.swarm._syncs.plan["passSteps"])
        return reduced.then(record)

    def _join(self, step: int | None) -> None:
        self._lockstep.start()
        with place_of(self._shard, self._is_local) as place:
            options = options_of(**self._options, **place, step=step)
            self.swarm = DdpSwarm(self._model, self._optimizers, options, True, None, None, self._group)
        self.swarm.begin(self._lockstep)
        self._scale.start(self.swarm)
