"""The moving average of an MLX model's weights, which begins at the swarm's weights or at a checkpoint."""

from collections.abc import Mapping
from typing import Any

import mlx.core as mx
from mlx.utils import tree_flatten, tree_map, tree_map_with_path

STATISTICS = ("running_mean", "running_var")


class MlxAverage:
    """Implements `LoopArrays`."""

    prefix = "average:"

    def __init__(self, model: Any, ema: Any) -> None:
        """Create it before the peer joins."""
        self._model, self._ema = model, ema
        self._weights_before = model.trainable_parameters()

    def after_join(self) -> None:
        """Shifts the average as far as the weights have moved, unless it has been restored."""
        before, self._weights_before = self._weights_before, None
        if before is not None:
            trees = before, self._model.parameters(), self._ema.parameters()
            self._ema.update(tree_map(lambda old, new, mean: mean - old + new, *trees))

    def build(self) -> None:
        pass

    def arrays(self) -> dict[str, Any]:
        """Leaves out the frozen weights, which may be a whole base model."""
        trained = dict(tree_flatten(self._model.trainable_parameters()))
        averages = tree_flatten(self._ema.parameters())
        return {key: each for key, each in averages if key in trained or key.endswith(STATISTICS)}

    def store(self, arrays: Mapping[str, Any], later_steps: int) -> None:
        self._weights_before = None
        self._ema.update(tree_map_with_path(arrays.get, self._ema.parameters()))
        mx.eval(self._ema.parameters())
