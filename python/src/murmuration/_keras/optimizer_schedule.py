"""Makes the learning rate schedule inside a Keras optimizer follow the swarm's progress."""

from typing import Any

import keras

from .._arrays.swarm import ArraySwarm
from .retrace import retrace


def has_schedule(optimizer: Any) -> bool:
    return isinstance(optimizer._learning_rate, keras.optimizers.schedules.LearningRateSchedule)


def count_of(optimizer: Any) -> int:
    return int(optimizer._iterations.numpy())


class OptimizerSchedule:
    """Adds the swarm's lead to the count that the schedule gets. Adam's bias correction and checkpoints keep theirs."""

    def __init__(
        self, model: Any, optimizer: Any, swarm: ArraySwarm, first_step: int, own_count: int, is_resumed: bool
    ) -> None:
        """`own_count` is the optimizer's count before the state folder replaced it. It stands for the progress
        `first_step`, unless a checkpoint has set it.
        """
        # The rate stays in the optimizer, so that a later `fit` continues the schedule.
        is_new = not isinstance(optimizer._get_current_learning_rate, _ShiftedRate)
        if is_new:
            optimizer._get_current_learning_rate = _ShiftedRate(optimizer)
            retrace(model, "train")
        self._rate, self._swarm = optimizer._get_current_learning_rate, swarm
        # Keras evaluates a schedule at the number of batches, even if it accumulates their gradients.
        self._unit = optimizer.gradient_accumulation_steps or 1
        origin = own_count + self._rate.shift - first_step * self._unit
        if is_resumed and is_new:
            origin = min(0, origin)
        self._offset = origin - count_of(optimizer) + swarm.steps * self._unit

    def update(self) -> None:
        self._rate.set_shift(self._offset + (self._swarm.progress - self._swarm.steps) * self._unit)


class _ShiftedRate:
    """A compiled step sees changes to the shift. It is not a Keras variable, which would change the checkpoints."""

    def __init__(self, optimizer: Any) -> None:
        self._optimizer, self.shift = optimizer, 0
        # This has the devices of the optimizer's count.
        self._zero = optimizer._iterations.value * 0
        if keras.backend.backend() == "jax":
            import jax

            self._tensor = jax.new_ref(self._zero + 0)
        else:
            self._tensor = self._zero.clone()

    def __call__(self) -> Any:
        return self._optimizer._learning_rate(self._optimizer._iterations.value + self._tensor[...])

    def set_shift(self, shift: int) -> None:
        if shift != self.shift:
            self.shift, self._tensor[...] = shift, self._zero + shift
