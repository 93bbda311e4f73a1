"""Trains in a swarm with Keras 3, on its JAX or PyTorch backend."""

import math
import os
from collections.abc import Callable
from typing import Any, Unpack

import keras

from ._arrays import model_file
from ._arrays.layout import Layout
from ._arrays.swarm import ArraySwarm
from ._core.arguments import JoinOptions, require_known
from ._core.errors import unsplit_error
from ._core.evaluation import with_direction
from ._core.membership import Summary
from ._core.state_file import planning
from ._keras import batches
from ._keras.epoch_schedule import EpochSchedule
from ._keras.gradient_hook import GradientHook
from ._keras.optimizer_schedule import OptimizerSchedule, count_of, has_schedule
from ._keras.optimizer_state import KerasOptimizerState
from ._keras.pooled_validation import PooledValidation, directions_of, require_same_metric
from ._keras.running_fit import RunningFit
from ._keras.variables import Variables, backend_of_keras, require_single_process

__all__ = ["SwarmCallback", "load"]


def load(model: Any, path: str | os.PathLike[str], *, layout: Layout | None = None) -> None:
    """Overwrites a built model with a file that `callback.swarm.save` has written. `layout` is that of the callback."""
    model_file.load(backend_of_keras(), Variables(model), layout, path)


class SwarmCallback(keras.callbacks.Callback):  # type: ignore[misc]
    """Makes a model a peer of a swarm: `model.fit(..., callbacks=[SwarmCallback()])`.

    The peer joins when training begins. After its last step, all peers hold the same weights, so the last validation
    and checkpoint are those of the shared model. Early stopping on one peer stops all of them. With
    `keep_best="val_loss"`, validation scores the shared weights on all peers' data.

    Each peer takes as many steps as it would alone, so the swarm passes over the data `peers` times per epoch. A peer
    that joins late or restarts takes only the remaining steps.

    Args:
        split: Whether to deal the batches to the peers. That is the default for arrays. Other data needs a choice.
        scheduler: A schedule, such as `CosineDecay(...)`, that sets the learning rate from the swarm's progress. Give
            the optimizer itself a constant one. A schedule inside the optimizer follows the swarm without this.
        layout: Renames and transposes the weights to match the peers of another framework.
        **options: The options of `murmuration.join`. With `max_steps`, give `fit` enough epochs for the fastest peer.
    """

    swarm: ArraySwarm | None = None
    """This peer's membership, once training has begun."""
    summary: Summary | None = None
    """The result of `finish`, once training has ended."""

    def __init__(
        self,
        *,
        split: bool | None = None,
        scheduler: Callable[[int], Any] | None = None,
        layout: Layout | None = None,
        **options: Unpack[JoinOptions],
    ) -> None:
        super().__init__()
        # Report a misspelled option now, not after the data has loaded.
        require_known(options)
        self._backend = backend_of_keras()
        self._split, self._scheduler, self._layout, self._options = split, scheduler, layout, options
        self._first_batch = self._accumulated = self._epoch = self._finished_fits = 0
        self._remaining_batches = math.inf
        self._validation: PooledValidation | None = None
        self._checkpoints: list[Any] = []
        self._own_schedule: OptimizerSchedule | None = None

    def on_train_begin(self, logs: Any = None) -> None:
        if self.swarm is not None:
            self.swarm._leave("the model is being fitted again")
        self._finished_fits += self.summary is not None
        self.swarm = self.summary = None

    def on_epoch_begin(self, epoch: int, logs: Any = None) -> None:
        self._epoch = epoch
        # Only now has another callback restored its checkpoint, and is the first epoch known.
        if self.swarm is None:
            self.swarm = self._join(epoch)
            self._follow(self.swarm)

    def on_train_batch_begin(self, batch: int, logs: Any = None) -> None:
        self._first_batch = batch

    def on_train_batch_end(self, batch: int, logs: Any = None) -> None:
        # Reading `model` also makes the JAX backend put the arrays back into their variables.
        swarm, model = self.swarm, self.model
        if swarm is None or self.summary is not None:
            return
        last = min(batch, (self.params["steps"] or math.inf) - 1)
        count = int(last) - self._first_batch + 1
        steps, self._accumulated = divmod(self._accumulated + count, self._accumulation)
        self._remaining_batches -= count
        if steps > 0:
            swarm._step(steps)
            self._hook.update()
            self._follow(swarm)
        if swarm.done or self._remaining_batches <= 0:
            model.stop_training = True
            # The last validation may find the best model.
            if swarm._keep_best is None:
                self.summary = swarm._finish(None)

    def on_epoch_end(self, epoch: int, logs: Any = None) -> None:
        if self.swarm is None or self.swarm._has_left:
            return
        self.swarm.log(**{name: each for name, each in (logs or {}).items() if isinstance(each, (int, float))})
        self._finish_after_last_epoch()

    def on_train_end(self, logs: Any = None) -> None:
        if self.swarm is None:
            return
        has_saved_replica = self.summary is None and self.swarm._keep_best is None and self.swarm.peers > 1
        if self.summary is None and self.model.stop_training and self._remaining_batches > 0:
            self.swarm.stop()
        self.summary = self.swarm.finish()
        if self._validation is not None:
            self._validation.keep_final_weights()
        self._hook.update()
        # Early stopping decides only after the validation, when the epoch's checkpoint may have been written.
        for each in self._checkpoints if has_saved_replica else ():
            each.on_epoch_end(self._epoch, logs)

    def _finish_after_last_epoch(self, *_: object) -> None:
        """With data of unknown length, only the validation or the end of the epoch shows that training is over."""
        swarm, is_last = self.swarm, self._epoch + 1 == self.params["epochs"]
        if swarm is not None and not swarm._has_left and swarm._keep_best is None and is_last:
            self.summary = swarm._finish(None)

    def _join(self, epoch: int) -> ArraySwarm:
        require_single_process(self.model)
        fit = RunningFit.find()
        variables = Variables(self.model, 0 if fit is None else batches.sample_count(fit.epoch_iterator))
        self._optimizer = variables.optimizer
        self._accumulation, self._accumulated = self._optimizer.gradient_accumulation_steps or 1, 0
        per_epoch = self.params["steps"]
        options: dict[str, Any] = {"step": epoch * (per_epoch or 0) // self._accumulation, **self._options}
        state = options.get("state") or os.environ.get("MURMUR_STATE", "").strip().strip("\"'")
        if state and self._finished_fits > 0:
            # Each fit is a run of its own, and may train other layers.
            options["state"] = os.path.join(state, f"fit-{self._finished_fits + 1}")
        if (keep_best := options.get("keep_best")) is not None and fit is not None:
            require_same_metric(fit.callbacks, keep_best)
            options = with_direction(options, directions_of(self.model, fit.callbacks, keep_best))
        has_later_fit = bool(state) and os.path.exists(os.path.join(state, f"fit-{self._finished_fits + 2}"))
        optimizer, own_count = KerasOptimizerState(self.model), count_of(self._optimizer)
        with planning(self.params["epochs"] * (per_epoch or 0) // self._accumulation, has_later_fit):
            swarm = ArraySwarm(self._backend, variables, self._layout, options, held=[self.model], saved=[optimizer])
        self._hook = GradientHook(self.model, variables, swarm)
        swarm._correction_hint = "pass the gradients to Keras's own apply method of model.optimizer"
        if fit is not None:
            first = keras.callbacks.Callback()
            first.on_test_begin = first.on_epoch_end = self._finish_after_last_epoch
            self._validation = None if keep_best is None else PooledValidation(swarm, self.model, fit.callbacks)
            fit.prepend(self._validation or first)
            fit.leave_on_exception(swarm)
            self._checkpoints = [
                each
                for each in fit.callbacks
                if isinstance(each, keras.callbacks.ModelCheckpoint) and not each.save_best_only
            ]
        missed = max(0, swarm.steps - options["step"]) * self._accumulation
        is_shared = options.get("max_steps") is not None
        is_planned = per_epoch is not None and not is_shared
        self._remaining_batches = (self.params["epochs"] - epoch) * per_epoch - missed if is_planned else math.inf
        self._own_schedule = None
        if has_schedule(self._optimizer) and (is_shared or missed > 0):
            is_resumed = "step" in self._options or swarm.progress != options["step"]
            self._own_schedule = OptimizerSchedule(
                self.model, self._optimizer, swarm, options["step"], own_count, is_resumed
            )
        if fit is not None and per_epoch:
            self._share_epochs(swarm, fit.callbacks, epoch, per_epoch / self._accumulation)
        if fit is not None and self._split is not False and batches.holds_arrays(fit.epoch_iterator):
            source = fit.epoch_iterator
            swarm._record_data(source, batches.sample_count(source), lambda: batches.sketch_of(source))
            swarm._compare_data(batches.sample_count(source), lambda: batches.sketch_of(source))
        if swarm.peers > 1 and self._split is not False:
            self._deal(swarm, fit and fit.epoch_iterator)
        if fit is not None and missed > 0 and self._split is not False:
            batches.skip(fit.epoch_iterator, missed)
        return swarm

    def _share_epochs(self, swarm: ArraySwarm, callbacks: list[Any], epoch: int, steps_per_epoch: float) -> None:
        max_steps, has_begun = swarm._schedule.max_steps, True
        for each in callbacks:
            has_begun &= each is not self
            if max_steps is not None and isinstance(each, keras.callbacks.LearningRateScheduler):
                swarm._schedule.add(EpochSchedule(each, epoch + has_begun, steps_per_epoch, max_steps))

    def _deal(self, swarm: ArraySwarm, source: Any) -> None:
        if source is not None and (self._split or batches.holds_arrays(source)):
            is_stateful = any(getattr(each, "stateful", False) for each in self.model._flatten_layers())
            deal = batches.rotate if is_stateful else batches.deal
            deal(source, *swarm._deal_data())
        else:
            with swarm._requesting():
                raise unsplit_error(is_splittable=source is not None)

    def _follow(self, swarm: ArraySwarm) -> None:
        if self._scheduler is not None:
            self._optimizer.learning_rate = self._scheduler(swarm.progress)
        if self._own_schedule is not None:
            self._own_schedule.update()
