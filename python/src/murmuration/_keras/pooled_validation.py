"""Makes `fit` validate the shared weights, and shows the other callbacks the pooled scores."""

from __future__ import annotations

from typing import Any

import keras

from .._core.membership import Membership


class PooledValidation(keras.callbacks.Callback):  # type: ignore[misc]
    """It has to run before all other callbacks."""

    def __init__(self, swarm: Membership, model: Any) -> None:
        super().__init__()
        self.set_model(model)
        self._swarm = swarm

    def on_test_begin(self, logs: Any = None) -> None:
        data = self.model._eval_epoch_iterator.data_adapter
        self._samples, self._batch_size = getattr(data, "_num_samples", None), data.batch_size or 1
        self._swarm._begin_evaluation()

    def on_epoch_end(self, epoch: int, logs: Any = None) -> None:
        if self._swarm._evaluation.is_open:
            scores = {name: each for name, each in logs.items() if name.startswith("val_")}
            batches = self.model._eval_epoch_iterator.num_batches or 1
            logs.update(self._swarm._pool(scores, self._samples or batches * self._batch_size))
