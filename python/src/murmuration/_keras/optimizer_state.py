"""The state of a Keras optimizer, for a checkpoint."""

from collections.abc import Mapping
from typing import Any


class KerasOptimizerState:
    """Implements `OptimizerState`. It includes a loss scale, accumulated gradients and the averages of `use_ema`."""

    def __init__(self, model: Any) -> None:
        self._model, self._optimizer = model, model.optimizer

    def build(self) -> None:
        if not self._optimizer.built:
            self._optimizer.build(self._model.trainable_variables)

    def arrays(self) -> dict[str, Any]:
        # During a step of JAX, the variables are empty.
        return {key: None if each._value is None else each.value for key, each in self._variables().items()}

    def store(self, arrays: Mapping[str, Any], later_steps: int) -> None:
        """`OptimizerSchedule` makes up for the later steps."""
        variables = self._variables()
        for key, array in arrays.items():
            variables[key].assign(array)

    def _variables(self) -> dict[str, Any]:
        """The keys are positions, because the names of variables depend on the models that a process has built."""
        inner = getattr(self._optimizer, "inner_optimizer", self._optimizer)
        kind = type(inner).__name__
        # Its copy of the weights would undo all that the swarm has learned since the copy was saved.
        if "ScheduleFree" in kind:
            return {}
        variables = [each for each in self._optimizer.variables if each.name != "learning_rate"]
        return {f"{kind}.{index}/{len(variables)}": each for index, each in enumerate(variables)}
