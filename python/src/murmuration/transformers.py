"""Trains in a swarm with the Hugging Face `Trainer`."""

import functools
import math
import numbers
from collections.abc import Callable
from typing import Any

from transformers import TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from ._core.logging import warn
from ._torch.model import owner_of_weights
from ._torch.schedulers import count_of, follow, is_counting
from ._torch.swarm import Swarm
from ._torch.trainers import trainer_best_model as best_model
from ._torch.trainers import trainer_hooks as hooks
from ._torch.trainers.callback import JoiningCallback
from ._torch.trainers.output_folder import OutputFolder
from ._torch.trainers.trainer_data import Place, TrainerSteps

__all__ = ["SwarmCallback"]

# The Trainer logs its throughput and other totals together with the scores.
_BOOKKEEPING_SUFFIXES = ("_runtime", "_per_second", "_preparation_time", "total_flos", "num_input_tokens_seen")
# The entry of a checkpoint's `stateful_callbacks` that holds the swarm's progress, if the scheduler does not.
_PROGRESS_KEY = "SwarmProgress"


class SwarmCallback(JoiningCallback, TrainerCallback):  # type: ignore[misc]
    """Makes a `Trainer` a peer of a swarm: `Trainer(..., callbacks=[SwarmCallback()])`.

    The peer joins when training begins. When `train` returns, all peers hold the same weights, and so does the last
    checkpoint. Early stopping on one peer stops all of them. With `load_best_model_at_end`, they all end with the best
    checkpoint of any peer. With `keep_best="eval_loss"`, evaluations score the shared weights on all peers' data.

    Pass the whole training set and the same seed on every peer, and the callback deals the samples to the peers. Each
    peer takes as many steps as it would alone, so the swarm passes over the data `peers` times per epoch. A peer that
    joins late or restarts continues at the swarm's learning rate, and takes only the remaining steps.

    Args:
        split: Whether to deal the samples to the peers. That is the default, but an iterable dataset needs a choice.
        **options: The arguments of `murmuration.join`, except for those that the trainer supplies. With
            `max_steps="auto"`, the peers share the trainer's steps: fast ones take more, and all end together.
    """

    _can_extend = False
    _own_steps = 0

    def on_train_begin(
        self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any
    ) -> None:
        frame = hooks.trainer_frame()
        trainer = frame and frame.f_locals["self"]
        model = owner_of_weights(kwargs["model"], trainer and trainer.model_wrapped)
        if args.load_best_model_at_end:
            best_model.require_support(trainer, args, model, self._options)
        # The Trainer has already loaded any checkpoint, so the swarm never takes that for a step.
        is_shared = self._max_steps is not None
        step = _loaded_progress(state, kwargs["lr_scheduler"]) if is_shared else state.global_step
        batch_size = args.train_batch_size * args.gradient_accumulation_steps * args.world_size
        directions = best_model.directions_of(args, self._options.get("keep_best"))
        swarm = self._join(model, [kwargs["optimizer"]], step, state.max_steps, batch_size, directions)
        try:
            variables = {} if frame is None else frame.f_locals
            if frame is not None:
                self._extend(trainer, swarm, variables)
            self._prepare(swarm, args, state, kwargs["lr_scheduler"])
            self._deal(swarm, args, kwargs["train_dataloader"], variables.get("steps_trained_in_current_epoch", 0))
        except BaseException as error:
            swarm._leave_after(error, is_acknowledged=True)
            raise

    def on_step_begin(
        self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any
    ) -> None:
        if self.swarm is not None:
            self.swarm._end_evaluation()

    def on_step_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any) -> None:
        if self.swarm is None or self.summary is not None:
            return
        # Another callback may have evaluated since the step.
        self.swarm._end_evaluation()
        self.swarm.step()
        if self.swarm._schedule_hold is not None and self._can_extend:
            state.max_steps = self._own_steps + self.swarm._schedule_hold.steps
        is_shared = self._max_steps is not None
        if is_shared and not is_counting(kwargs["lr_scheduler"]):
            state.stateful_callbacks[_PROGRESS_KEY] = {"progress": self.swarm.progress}
        # Another callback may stop training to save before a preemption, which must not wait for the other peers.
        if self.swarm.done or (not is_shared and state.global_step >= state.max_steps):
            hooks.end_at_this_step(args, state, control)
            self._finish_before_saving(args, control)
        self._was_stopping = control.should_training_stop

    def on_evaluate(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any) -> None:
        if self.swarm is not None and self.summary is None and control.should_training_stop and not self._was_stopping:
            self.swarm.stop()
            self._finish_before_saving(args, control)

    def on_epoch_end(
        self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any
    ) -> None:
        if self.summary is None and control.should_training_stop and not getattr(args, "enable_jit_checkpoint", False):
            self._finish_before_saving(args, control)

    def on_log(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any) -> None:
        # The Trainer also logs evaluations before and after training.
        if self.swarm is not None and not self.swarm._has_left:
            self.swarm.log(**{name: each for name, each in kwargs["logs"].items() if _is_score(name, each)})

    def on_train_end(
        self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any
    ) -> None:
        if self.swarm is not None:
            self.summary = self.swarm.finish()
            self._folder.wait_for_owner()

    def _prepare(self, swarm: Swarm, args: TrainingArguments, state: TrainerState, scheduler: Any) -> None:
        """Adapts the output folder and the schedule to this peer's place in the swarm."""
        self._folder = OutputFolder(args.output_dir, swarm)
        args.output_dir = self._folder.path
        self._was_stopping = False
        missed_steps = max(0, swarm.steps - state.global_step) - swarm._syncs.data.further_steps
        follow(swarm._schedule, scheduler)
        if self._max_steps is None:
            # Raising `global_step` instead would make the Trainer average its first loss over steps that it never took.
            state.max_steps = max(state.global_step + 1, state.max_steps - missed_steps)
        self._own_steps = state.max_steps

    def _deal(self, swarm: Swarm, args: TrainingArguments, loader: Any, skipped_batches: int) -> None:
        """The steps on the shares of lost peers come on top of the trainer's own."""
        seed = args.seed if args.data_seed is None else args.data_seed
        place = Place(args.gradient_accumulation_steps * args.world_size, skipped_batches * args.world_size)
        # The Trainer ends an epoch of a stream after its `max_steps`.
        swarm._syncs.data.continues_passes = True
        cursor = self._split_loader(loader, swarm, seed, place, _repeated_samples(args))
        if cursor is not None and swarm.peers > 1:
            swarm._hold_schedulers(TrainerSteps(cursor, swarm.progress))

    def _extend(self, trainer: Any, swarm: Swarm, variables: dict[str, Any]) -> None:
        # This callback has to see the decisions of all others, such as early stopping, before the Trainer saves.
        handler = trainer.callback_handler
        handler.callbacks = sorted(handler.callbacks, key=lambda callback: callback is self)
        if swarm._keep_best is not None:
            hooks.wrap(trainer, "evaluation_loop", swarm, functools.partial(_evaluate_together, swarm, trainer))
        if not hooks.has_phases(trainer):
            warn("this peer cannot pass its last epoch, nor leave after an exception; upgrade to transformers 5.3")
            return
        self._can_extend = True
        hooks.lift_limits(trainer, swarm, variables, lambda: self._max_steps is not None or self._has_further_steps)
        hooks.wrap(trainer, "_load_best_model", swarm, lambda load: self._finish_with_best(trainer, swarm, load))
        hooks.leave_on_exception(trainer, swarm)

    @property
    def _has_further_steps(self) -> bool:
        hold = None if self.swarm is None else self.swarm._schedule_hold
        return hold is not None and hold.steps > 0

    def _finish_before_saving(self, args: TrainingArguments, control: TrainerControl) -> None:
        control.should_save = control.should_save or args.save_strategy == "steps"
        # The last evaluation decides whether the final model is the best one, so it has to come first.
        if self.swarm is not None and not args.load_best_model_at_end and self.swarm._keep_best is None:
            self.summary = self.swarm._finish(None)

    def _finish_with_best(self, trainer: Any, swarm: Swarm, load: Callable[[], None]) -> None:
        self.summary = best_model.finish(trainer, swarm, load)


def _evaluate_together(swarm: Swarm, trainer: Any, loop: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
    if swarm._summary is not None or kwargs.get("description") != "Evaluation":
        return loop(*args, **kwargs)
    swarm._begin_evaluation()
    output = loop(*args, **kwargs)
    scores = {name: each for name, each in output.metrics.items() if _is_score(name, each)}
    pooled = swarm._pool(scores, output.num_samples)
    output.metrics.update(pooled.for_trainer)
    if pooled.resets_best and swarm._keep_best == best_model.metric_of(trainer.args):
        trainer.state.best_metric = None
    return output


def _loaded_progress(state: TrainerState, scheduler: object) -> int:
    """With a shared schedule, `global_step` counts this peer's steps, and the scheduler those of the swarm."""
    saved = state.stateful_callbacks.get(_PROGRESS_KEY, {"progress": state.global_step})
    return count_of(scheduler, saved["progress"])


def _repeated_samples(args: TrainingArguments) -> int:
    """Returns how many consecutive samples of a stream belong together. TRL's GRPO and RLOO repeat their prompts."""
    names = ("generation_batch_size", "steps_per_generation", "num_iterations")
    return math.prod(getattr(args, name, None) or 1 for name in names)


def _is_score(name: str, value: object) -> bool:
    return isinstance(value, numbers.Real) and not name.endswith(_BOOKKEEPING_SUFFIXES)
