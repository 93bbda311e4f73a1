"""Checkpoints a PyTorch loop's buffers, optimizers and schedulers, and its position in the data."""

import gc
import weakref
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, BinaryIO

import torch
from torch.optim import Optimizer
from torch.optim.lr_scheduler import ReduceLROnPlateau

from .._core.errors import MurmurationError
from .._core.state_file import StateFile
from .data.position import Position
from .group import Group
from .optimizer_state import OptimizerState, layout_of, unsaved_error
from .plain_values import is_finite
from .scheduler_state import restore_scheduler, scheduler_state
from .schedulers import schedulers_of
from .sharding.optimizer_file import OptimizerFile, is_spread
from .tracked_model import TrackedModel
from .weight_copies import WeightCopies

FILE = "loop.pt"
# Since version 2, an optimizer's copies of the weights are saved as their differences from the weights.
VERSION = 2


class LoopState:
    """The file has a step of its own. Schedules and positions are moved from there to the step of the weights."""

    def __init__(
        self,
        state: Mapping[str, Any],
        model: TrackedModel,
        copies: WeightCopies,
        group: Group,
        progress: Callable[[], int],
        has_own_checkpoint: bool,
    ) -> None:
        """Restores the buffers and the known optimizers. All ranks call this, with the `state` of `join`."""
        self.file = StateFile(state, FILE, self._write)
        self.ignores_step = False
        """Whether the next step belongs to an epoch that an earlier process has completed."""
        self._model, self._copies, self._progress = model, copies, progress
        # A script with a checkpoint of its own also knows in which epoch to begin.
        self._resumes_epochs = not has_own_checkpoint
        self._saved: dict[str, Any] = group.lead(lambda: self.file.load(_read) or {})
        self._first_progress = progress()
        self.order_seed: int = self._saved.get("order_seed", torch.initial_seed())
        """Shuffles the loader of a single peer, alike in all of its processes."""
        self._needs_optimizers = not has_own_checkpoint
        self.spread = OptimizerFile(state, group, lambda: list(filter(is_spread, self._optimizers)))
        self._optimizers: weakref.WeakKeyDictionary[Optimizer, OptimizerState] = weakref.WeakKeyDictionary()
        self._schedulers: list[Any] | None = None
        self._positions: list[Position] = []
        self._has_replayed = False
        self._restore_tensors()
        for optimizer in copies.optimizers:
            self._adopt(optimizer)

    @property
    def has_epoch_scheduler(self) -> bool:
        """Whether the earlier process stepped a scheduler far less often than its optimizer."""
        return any(
            2 * each["count"] < self._saved["progress"] - 1
            for each in self._saved.get("schedulers", [])
            if "count" in each
        )

    def track(self, position: Position) -> None:
        saved = self._saved.get("positions", [])[len(self._positions) :]
        if saved and self._resumes_epochs:
            position.load_state_dict(saved[0], self._first_progress - self._saved["progress"])
        self._positions.append(position)

    def admit_step(self, optimizer: Optimizer) -> bool:
        """Call it before a step. Returns False for an ignored one, which it leaves without gradients."""
        # The script may create its optimizer and its schedulers after it has joined.
        if optimizer not in self._optimizers:
            self._adopt(optimizer)
        if self.ignores_step:
            optimizer.zero_grad(set_to_none=True)
            return False
        if self._has_replayed:
            self._restore_tensors()
        if self._schedulers is None:
            self._schedulers = _all_schedulers_of(list(self._optimizers))
            for scheduler, saved in zip(self._schedulers, self._saved.get("schedulers", [])):
                restore_scheduler(scheduler, saved, self._saved["progress"], self._progress())
        return True

    def before_finish(self, is_done: bool) -> None:
        """Raises an error if the loop has ended among the epochs that it was only passing through."""
        if self._has_replayed:
            self._restore_tensors()
        if not is_done and any(each.is_behind for each in self._positions):
            problem = "the loop ended before it reached the epoch of its checkpoint, so the run is not finished"
            hint = f"if the script chooses its first epoch itself or stops early, pass step={self._first_progress}"
            raise MurmurationError("CONFIG_INVALID", f"state: {problem}; {hint}")

    def on_pass(self, is_completed: bool) -> None:
        # A loop that accumulates gradients takes no step after a single batch.
        for optimizer in self._optimizers if self.ignores_step else ():
            optimizer.zero_grad(set_to_none=True)
        self.ignores_step = is_completed
        self._has_replayed |= is_completed

    def _adopt(self, optimizer: Optimizer) -> None:
        state = self._optimizers[optimizer] = OptimizerState(optimizer)
        if is_spread(optimizer):
            self.spread.restore(optimizer, self._needs_optimizers)
            return
        candidates = self._saved.get("optimizers", [])
        index = next((at for at, each in enumerate(candidates) if each["layout"] == layout_of(optimizer)), None)
        if index is None:
            return
        if (saved := candidates.pop(index))["state"] is None:
            if self._needs_optimizers:
                raise unsaved_error(self.file.path, optimizer)
        elif is_finite(saved):
            with self._copies.restoring(optimizer, saved.get("copies", {})):
                state.load_state_dict(optimizer, saved)

    def _restore_tensors(self) -> None:
        self._has_replayed = False
        saved = self._saved.get("tensors", {})
        for name, tensor in self._model.state_tensors(only_changed=False).items() if saved else ():
            if name in saved and saved[name].shape == tensor.shape and not saved[name].isnan().any():
                tensor.copy_(saved[name])

    def _write(self, file: BinaryIO) -> None:
        content: dict[str, Any] = {
            "version": VERSION,
            "progress": self._progress(),
            "tensors": self._model.state_tensors(only_changed=True),
            "schedulers": [scheduler_state(each) for each in self._schedulers or []],
            "positions": [each.state_dict() for each in self._positions],
            "order_seed": self.order_seed,
        }
        # An optimizer's copy of the weights would undo all that the swarm has learned since the copy was saved.
        with self._copies.following():
            content["optimizers"] = [
                {**state.state_dict(each), "copies": self._copies.paths_in(each)}
                for each, state in self._optimizers.items()
                if not is_spread(each)
            ]
            torch.save(content, file)


def _read(path: Path) -> dict[str, Any]:
    content: dict[str, Any] = torch.load(path, map_location="cpu", weights_only=True)
    if content["version"] not in range(1, VERSION + 1):
        raise ValueError(content["version"])
    return content


def _all_schedulers_of(optimizers: Sequence[Optimizer]) -> list[Any]:
    """Returns them in an order that is the same in every process."""
    groups = [id(each.param_groups) for each in optimizers]
    plateaus = (each for each in gc.get_objects() if issubclass(type(each), ReduceLROnPlateau))
    found = {id(each): each for each in [*schedulers_of(optimizers), *plateaus] if hasattr(each, "optimizer")}
    own = [each for each in found.values() if id(each.optimizer.param_groups) in groups]
    return sorted(own, key=lambda each: (groups.index(id(each.optimizer.param_groups)), type(each).__name__))
