"""Follows the loaders that a PyTorch loop has split."""

from collections.abc import Callable
from typing import Any

from torch.utils.data import DataLoader

from ..._core.split_data import SplitData
from .dealt_loader import deal_loader
from .position import Position


class Loaders:
    def __init__(self, data: SplitData, is_distributed: bool) -> None:
        self.positions: list[Position] = []
        self._data = data
        # Only the first rank may be reading a stream.
        self._takes_streams = not is_distributed

    def track(
        self, loader: DataLoader[Any], on_pass: Callable[[bool], None], has_state: bool, is_trainer: bool = False
    ) -> Position | None:
        """Returns None for a loader that has nothing to take over and nothing to resume."""
        data = self._data
        takes_stream = self._takes_streams and (is_trainer or not data.has_own_checkpoint)
        dealt = deal_loader(loader, data, takes_stream) if data.shares > 1 or is_trainer else None
        if dealt is None and not has_state:
            return None
        if dealt is not None:
            # The loop may zip loaders of one length, which could read ahead by different amounts.
            size = dealt.passes.cursor.key["size"]
            paired = [each for each in data.loaders if size > 0 and each.cursor.key["size"] == size]
            for each in [*paired, dealt.passes] if any(each.cursor.steps == 0 for each in paired) else ():
                each.is_active = False
            data.loaders.add(dealt.passes)
        self.positions.append(Position(loader, on_pass, dealt))
        return self.positions[-1]

    def after_step(self) -> None:
        for position in self.positions:
            position.after_step()

    def release(self) -> None:
        for position in self.positions:
            position.release()
