"""The state of a Keras optimizer, for a checkpoint."""

from collections.abc import Mapping
from typing import Any


class KerasOptimizerState:
    """Implements `LoopArrays`. It includes a loss scale, accumulated gradients and the averages of `use_ema`."""

    prefix = "optimizer:"

    def __init__(self, model: Any) -> None:
        self._model, self._optimizer = model, model.optimizer
        self._inner = getattr(model.optimizer, "inner_optimizer", model.optimizer)

    def build(self) -> None:
        if not self._optimizer.built:
            self._optimizer.build(self._model.trainable_variables)

    def arrays(self) -> dict[str, Any]:
        """A copy of the weights is returned as its difference from them, which stays valid while the swarm trains."""
        variables, weights = self._variables(), self._copied_weights()
        if not all(map(_has_value, [*variables.values(), *weights.values()])):
            return dict.fromkeys(variables)
        return {
            key: each.value - weights[id(each)].value if id(each) in weights else each.value
            for key, each in variables.items()
        }

    def store(self, arrays: Mapping[str, Any], later_steps: int) -> None:
        """`OptimizerSchedule` makes up for the later steps."""
        variables, weights = self._variables(), self._copied_weights()
        for key, array in arrays.items():
            copied = weights.get(id(variables[key]))
            variables[key].assign(array if copied is None else array + copied.value)

    def _copied_weights(self) -> dict[int, Any]:
        """Returns the weights by the identity of the optimizer's copy of each."""
        inner = self._inner
        if "ScheduleFree" not in type(inner).__name__ or not inner.built:
            return {}
        return {id(copy): each for copy, each in zip(inner._momentums, inner._trainable_variables)}

    def _variables(self) -> dict[str, Any]:
        """The keys are positions, because the names of variables depend on the models that a process has built."""
        kind = type(self._inner).__name__
        variables = [each for each in self._optimizer.variables if each.name != "learning_rate"]
        return {f"{kind}.{index}/{len(variables)}": each for index, each in enumerate(variables)}


def _has_value(variable: Any) -> bool:
    """During a step of JAX, the variables are empty."""
    return variable._value is not None and not getattr(variable._value, "is_deleted", bool)()
