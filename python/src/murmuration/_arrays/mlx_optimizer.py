"""The state of an MLX optimizer, for a checkpoint."""

from collections.abc import Iterator, Mapping
from typing import Any

import mlx.core as mx


class MlxOptimizerState:
    """Implements `LoopArrays`."""

    prefix = "optimizer:"

    def __init__(self, model: Any, optimizer: Any) -> None:
        self._model, self._optimizer = model, optimizer

    def build(self) -> None:
        self._optimizer.init(self._model.trainable_parameters())

    def arrays(self) -> dict[str, Any]:
        return {key: holder[index] for key, holder, index in self._places()}

    def store(self, arrays: Mapping[str, Any], later_steps: int) -> None:
        # This changes the containers in place, because a compiled step refers to them.
        for key, holder, index in self._places():
            holder[index] = arrays.get(key, holder[index])
        # A schedule is evaluated at this count.
        for each in self._parts():
            each.state["step"] = mx.array(max(0, each.step.item() + later_steps), each.step.dtype)
        mx.eval(self._optimizer.state)

    def _parts(self) -> list[Any]:
        return list(getattr(self._optimizer, "optimizers", [self._optimizer]))

    def _places(self) -> Iterator[tuple[str, Any, Any]]:
        for number, each in enumerate(self._parts()):
            for key, holder, index in _leaves(each.state, f"{number}.{type(each).__name__}"):
                if holder is not each.state or index != "learning_rate":
                    yield key, holder, index


def _leaves(holder: Any, path: str) -> Iterator[tuple[str, Any, Any]]:
    for index, value in list(holder.items() if isinstance(holder, dict) else enumerate(holder)):
        if isinstance(value, (dict, list, tuple)):
            yield from _leaves(value, f"{path}.{index}")
        elif isinstance(value, mx.array) and not isinstance(holder, tuple):
            yield f"{path}.{index}", holder, index
