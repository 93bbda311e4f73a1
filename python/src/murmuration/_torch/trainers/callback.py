"""What the callbacks for the Hugging Face `Trainer` and for Lightning have in common."""

import inspect
import math
from collections.abc import Mapping, Sequence
from typing import Any

from torch import nn
from torch.optim import Optimizer
from torch.utils.data import DataLoader

from ..._core.cursor import Cursor
from ..._core.errors import MurmurationError, unsplit_error
from ..._core.evaluation import with_direction
from ..._core.membership import Summary
from ..._core.share import length_of
from ..._core.state_file import planning
from ..._core.strategy import refuse_rival
from ..data.split import is_splittable, is_stream, split_loader
from ..join import join
from ..swarm import Swarm
from .trainer_data import Place, cycle, stream


class JoiningCallback:
    swarm: Swarm | None = None
    """This peer's membership, once training has begun."""
    summary: Summary | None = None
    """The result of `Swarm.finish`, once training has ended."""

    def __init__(self, *, split: bool | None = None, **options: Any) -> None:
        # Report a misspelled option now, not after the model and the data have loaded.
        inspect.signature(join).bind(None, None, **options)
        for name in options.keys() & {"scheduler", "loader", "step"}:
            raise TypeError(f"the callback takes the {name} from the trainer, so it has no option {name!r}")
        self._split = split
        self._max_steps = options.pop("max_steps", None)
        self._options = options

    def _join(
        self,
        model: nn.Module,
        optimizers: Sequence[Optimizer],
        step: int,
        planned_steps: float,
        batch_size: int | None,
        directions: Mapping[str, bool],
    ) -> Swarm:
        """Takes the trainer's own step count, its total, its samples per step, and what `with_direction` needs."""
        refuse_rival()
        max_steps = self._max_steps
        if max_steps == "auto":
            if not 0 < planned_steps < math.inf:
                raise MurmurationError(
                    "CONFIG_INVALID", "max_steps: the trainer has no limit on its steps; pass a number"
                )
            max_steps = int(planned_steps)
        if self.swarm is not None:
            # A trainer begins again after an error, for example to try a smaller batch size.
            self.swarm._leave("the trainer has begun again")
        self.summary = None
        options = with_direction({"batch_size": batch_size, **self._options}, directions)
        with planning(planned_steps):
            self.swarm = join(model, optimizers, step=step, max_steps=max_steps, **options)
        # The trainer knows best what a step is. Some of its optimizers update the weights in the backward pass.
        self.swarm._counter.is_manual = True
        if self._split is not False:
            self.swarm._refuse_shared_records("split", "pass split=False")
        return self.swarm

    def _split_loader(self, loader: Any, swarm: Swarm, seed: int, place: Place, stream_unit: int = 1) -> Cursor | None:
        """Returns the loader's cursor, if it follows the account of shared data."""
        # The batches of a private loader must not follow from a seed.
        if self._split is False or swarm._privacy.is_active:
            return None
        is_supported = isinstance(loader, DataLoader) and is_splittable(loader)
        swarm._syncs.data.skips_epochs = True
        if is_supported and not is_stream(loader) and length_of(loader) > 0:
            swarm._record(loader)
            cursor = cycle(loader, swarm, seed, place)
        elif is_supported and is_stream(loader) and (self._split or swarm.peers == 1):
            cursor = stream(loader, swarm, place, stream_unit)
        elif is_supported and self._split:
            split_loader(loader, *swarm._deal_data(), seed)
            cursor = None
        elif swarm.peers > 1:
            with swarm._requesting():
                raise unsplit_error(is_splittable=is_supported)
        else:
            return None
        swarm._check_data(loader, loader)
        return cursor
