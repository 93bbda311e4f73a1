"""Checkpoints the optimizers of a site whose ranks each hold a part of their state."""

import io
import zipfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, BinaryIO, cast

import torch
from torch import Tensor
from torch.optim import Optimizer

from ..._core.errors import MurmurationError
from ..._core.state_file import FIRST_STEPS, StateFile
from ..group import Group
from ..model import parameters_of
from ..model_tensor import is_dtensor, local
from ..optimizer_state import unsaved_error
from ..plain_values import from_plain, is_finite, is_plain, to_plain

FILE = "optimizers.zip"
# The ranks ask the leader this often whether the file is due, because that takes a collective.
CHECK_STEPS = 16


def is_spread(optimizer: Optimizer) -> bool:
    return _local_optimizer(optimizer) is not optimizer or any(map(is_dtensor, parameters_of(optimizer)))


class OptimizerFile:
    """The leader writes one member per rank, since the others may not see its folder. All ranks call every method.

    It is written only after a step. When the peer leaves, a rank may have died.
    """

    def __init__(self, state: Mapping[str, Any], group: Group, optimizers: Callable[[], Sequence[Optimizer]]) -> None:
        self._file = StateFile(state, FILE, self._write, self._has_state)
        self._group, self._optimizers = group, optimizers
        self._steps = 0
        self._fetch = group.announced(self._fetch_part)
        self._ranks: int = group.lead(lambda: self._file.load(_count_members) or 0)
        self._saved: list[dict[str, Any]] = self._scatter() if self._ranks == group.size else []

    def restore(self, optimizer: Optimizer, is_required: bool) -> None:
        """Raises an error if the state `is_required`, but the file is that of another number of ranks."""
        if is_required and self._ranks not in (0, self._group.size):
            problem = f"holds the optimizer state of {self._ranks} ranks, but this peer has {self._group.size}"
            hint = (
                "start it with as many ranks, or load a distributed checkpoint and pass its step; to go on with a "
                "new optimizer state, delete this file"
            )
            raise MurmurationError("STATE_UNUSABLE", f"{self._file.path}: {problem}; {hint}")
        own, keys = _local_optimizer(optimizer), _keys_of(optimizer)
        index = next((at for at, each in enumerate(self._saved) if each["layout"] == _layout_of(optimizer)), None)
        entries = {} if index is None else self._saved.pop(index)["state"]
        if is_required and any(self._group.all_gather(entries is None)):
            raise unsaved_error(self._file.path, own)
        for position, entry in entries.items() if entries and is_finite(entries) else ():
            own.state[keys[position]] = {name: _whole_of(each, keys[position]) for name, each in entry.items()}

    def after_step(self) -> str | None:
        """Returns the problem if the file was due, and could not be written."""
        self._steps += 1
        is_due = self._file.count(1)
        if (self._steps - FIRST_STEPS) % CHECK_STEPS > 0 or not self._optimizers():
            return None
        return self._group.lead(lambda: (is_due and self._file.save()) or "") or None

    def _has_state(self) -> bool:
        return any(any(_local_optimizer(each).state.values()) for each in self._optimizers())

    def _write(self, file: BinaryIO) -> None:
        with zipfile.ZipFile(file, "w") as archive:
            for rank in range(self._group.size):
                archive.writestr(f"{rank}.pt", self._fetch(rank))

    def _fetch_part(self, rank: int) -> bytes:
        content = io.BytesIO()
        if self._group.rank == rank:
            torch.save([_state_of(each) for each in self._optimizers()], content)
        return self._group.pass_bytes(content.getvalue(), rank, 0)

    def _scatter(self) -> list[dict[str, Any]]:
        for rank in range(self._group.size):
            member = b""
            if self._group.is_leader:
                with zipfile.ZipFile(self._file.path) as archive:
                    member = archive.read(f"{rank}.pt")
            content = self._group.pass_bytes(member, 0, rank)
            if self._group.rank == rank:
                saved: list[dict[str, Any]] = torch.load(io.BytesIO(content), map_location="cpu", weights_only=True)
        return saved


def _count_members(path: Path) -> int:
    with zipfile.ZipFile(path) as archive:
        return len(archive.namelist())


def _local_optimizer(optimizer: Any) -> Optimizer:
    """Returns the optimizer that holds this rank's part under ZeRO, or else the given one."""
    if hasattr(optimizer, "consolidate_state_dict"):
        return cast(Optimizer, optimizer.optim)
    is_zero = type(optimizer).__module__.startswith("deepspeed.runtime")
    return cast(Optimizer, optimizer.optimizer if is_zero else optimizer)


def _keys_of(optimizer: Optimizer) -> list[Tensor]:
    """Returns the tensors that have a state. Between steps, ZeRO 3 takes them out of its optimizer's groups."""
    return list(getattr(optimizer, "fp32_partitioned_groups_flat", None) or parameters_of(_local_optimizer(optimizer)))


def _layout_of(optimizer: Optimizer) -> list[Any]:
    return [type(_local_optimizer(optimizer)).__name__, [list(local(each).shape) for each in _keys_of(optimizer)]]


def _state_of(optimizer: Optimizer) -> dict[str, Any]:
    state = _local_optimizer(optimizer).state
    entries = {position: state[each] for position, each in enumerate(_keys_of(optimizer)) if each in state}
    parts = {position: _parts_of(each) for position, each in entries.items()}
    return {"layout": _layout_of(optimizer), "state": parts if is_plain(parts) else None}


def _parts_of(entry: Mapping[str, Any]) -> dict[str, Any]:
    """Returns this rank's part of each value, with what `_whole_of` needs to know about it."""
    return {
        name: {
            "value": to_plain(local(each)),
            "is_on_host": getattr(each, "is_cpu", True),
            "shape": list(each.shape) if is_dtensor(each) else None,
            "shards": [getattr(placement, "dim", None) for placement in getattr(each, "placements", ())],
        }
        for name, each in entry.items()
    }


def _whole_of(part: Mapping[str, Any], parameter: Any) -> Any:
    value = from_plain(part["value"])
    value = value if part["is_on_host"] else value.to(parameter.device)
    if part["shape"] is None:
        return value
    from torch.distributed.tensor import Replicate, Shard

    placements = [Replicate() if dim is None else Shard(dim) for dim in part["shards"]]
    is_alike = part["shape"] == list(parameter.shape)
    like = parameter if is_alike else torch.empty(part["shape"], device="meta")
    return type(parameter.data).from_local(
        value,
        parameter.device_mesh,
        parameter.placements if is_alike else placements,
        shape=like.shape,
        stride=like.stride(),
    )
