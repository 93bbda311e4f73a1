"""Follows which rows of a table its sparse gradients have changed, so that a sync can skip the others."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor
from torch.optim import Optimizer

from .device import CPU

# Narrower rows share their cache lines, and the peer takes wider ones for a vector.
WIDTHS = range(8, 2**16 + 1)
# Beyond this fraction of the rows, one dense copy is faster.
MAX_TOUCHED = 0.5


@dataclass(frozen=True)
class RowSelection:
    """The touched ones among consecutive rows of a table."""

    tensor: int
    """The table's index among the trainable tensors."""
    first: int
    weights: Tensor
    """A view of the consecutive rows."""
    touched: Tensor
    """Indices into `weights`."""

    @property
    def entries(self) -> range:
        low = self.first * self.weights.shape[1]
        return range(low, low + self.weights.numel())

    def packed(self) -> bytearray:
        words = bytearray(4 * len(self.touched))
        if words:
            torch.frombuffer(words, dtype=torch.int32).copy_(self.touched + self.first)
        return words


class _Table:
    def __init__(self, parameter: Tensor) -> None:
        self.is_touched = torch.ones(len(parameter), dtype=torch.bool, device=CPU)
        self._parameter, self._version = parameter, parameter._version

    def expect_writes(self, count: int) -> None:
        """Any other write, as by `load_state_dict`, may have changed all rows."""
        if self._parameter._version > self._version + count:
            self.is_touched.fill_(True)
        self._version = self._parameter._version


class TouchedRows:
    """Only for tables on the CPU. Finding the rows on an accelerator would make the loop wait for it."""

    def __init__(self) -> None:
        self._tables: dict[Tensor, _Table] = {}

    def after_step(self, optimizer: Optimizer) -> None:
        groups = (each for each in optimizer.param_groups if _skips_other_rows(optimizer, each))
        for parameter in (each for group in groups for each in group["params"]):
            if parameter.grad is None or not parameter.grad.is_sparse or not _is_table(parameter):
                continue
            if parameter not in self._tables:
                self._tables[parameter] = _Table(parameter)
            self._tables[parameter].expect_writes(1)
            self._tables[parameter].is_touched.index_fill_(0, parameter.grad._indices()[0], True)

    def clear(self) -> None:
        """Call after an update without an optimizer, which may have changed any row."""
        self._tables.clear()

    def take(self, index: int, parameter: Tensor, low: int, high: int) -> RowSelection | None:
        """Returns the rows that lie wholly in a range of entries, or None if all of them have to be copied."""
        if (table := self._tables.get(parameter)) is None or not _is_table(parameter):
            return None
        table.expect_writes(0)
        rows = slice(-(-low // parameter.shape[1]), high // parameter.shape[1])
        touched = table.is_touched[rows].nonzero().view(-1)
        table.is_touched[rows] = False
        is_sparse = len(touched) < MAX_TOUCHED * (rows.stop - rows.start)
        return RowSelection(index, rows.start, parameter.data[rows], touched) if is_sparse else None


def _skips_other_rows(optimizer: Optimizer, group: Mapping[str, Any]) -> bool:
    is_known = type(optimizer) in (torch.optim.SparseAdam, torch.optim.Adagrad, torch.optim.SGD)
    return is_known and not group.get("momentum")


def _is_table(parameter: Tensor) -> bool:
    is_matrix = parameter.dim() == 2 and len(parameter) > 1 and parameter.shape[1] in WIDTHS
    return is_matrix and parameter.is_cpu and parameter.dtype == torch.float32
