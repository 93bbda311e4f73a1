"""Applies the control variates inside a Keras optimizer, because a callback sees no gradients."""

from collections.abc import Sequence
from typing import Any

import keras

from .._arrays.swarm import ArraySwarm
from .retrace import retrace
from .variables import Variables


class GradientHook:
    """The correction runs on the host, so the hook is installed only while the peers' data differs."""

    def __init__(self, model: Any, variables: Variables, swarm: ArraySwarm) -> None:
        self._model, self._optimizer, self._keys = model, variables.optimizer, variables.keys_by_id()
        self._swarm, self._variates = swarm, swarm._weights.variates

    @property
    def _is_needed(self) -> bool:
        return self._variates.is_active and not self._swarm._ended.is_set()

    def update(self) -> None:
        """Installs or removes the hook. It also removes one that a failed `fit` has left behind."""
        if self._is_needed == ("_backend_apply_gradients" in vars(self._optimizer)):
            return
        # This method gets the gradients after a loss scale has been removed.
        if self._is_needed:
            self._optimizer._backend_apply_gradients = self._apply
        else:
            del self._optimizer._backend_apply_gradients
        retrace(self._model, "train")

    def _apply(self, gradients: Sequence[Any], variables: Sequence[Any]) -> None:
        keys = [self._keys.get(id(each), "") for each in variables]

        def correct(*arrays: Any) -> list[Any]:
            corrected = self._variates.correct(dict(zip(keys, arrays))) if self._is_needed else {}
            return [corrected.get(key, array) for key, array in zip(keys, arrays)]

        if keras.backend.backend() == "jax":
            import jax.experimental

            shapes = [jax.ShapeDtypeStruct(each.shape, each.dtype) for each in gradients]
            gradients = jax.experimental.io_callback(correct, shapes, *gradients)
        else:
            gradients = correct(*gradients)
        type(self._optimizer)._backend_apply_gradients(self._optimizer, gradients, variables)
