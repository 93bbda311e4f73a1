"""Trains in a swarm with the Hugging Face `Trainer`."""

from __future__ import annotations

import inspect
import itertools
import math
import numbers
import sys
import threading
import time
import traceback
from types import FrameType
from typing import Any

from transformers import Trainer, TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from ._callback import JoiningCallback
from ._errors import MurmurationError
from ._logging import warn
from ._model import unsupported
from ._output_folder import OutputFolder
from ._schedule import count_of
from ._swarm import Swarm

__all__ = ["SwarmCallback"]

# The Trainer logs its throughput and other totals together with the scores.
_BOOKKEEPING_SUFFIXES = ("_runtime", "_per_second", "_preparation_time", "total_flos", "num_input_tokens_seen")
WATCH_INTERVAL_SECONDS = 0.5


class SwarmCallback(JoiningCallback, TrainerCallback):  # type: ignore[misc]
    """Makes a `Trainer` a peer of a swarm: `Trainer(..., callbacks=[SwarmCallback()])`.

    The peer joins when training begins. When `train` returns, all peers hold the same weights, and so does the last
    checkpoint. Early stopping on one peer stops all of them.

    Pass the whole training set and the same seed on every peer, and the callback deals the samples to the peers. Each
    peer takes as many steps as it would alone, so the swarm passes over the data `peers` times per epoch. A peer that
    joins late or restarts continues at the swarm's learning rate, and takes only the remaining steps.

    Args:
        split: Whether to deal the samples to the peers. By default, that is done for all but iterable datasets.
        **options: The arguments of `murmuration.join`, except for those that the trainer supplies. With
            `max_steps="auto"`, the peers share the trainer's steps: fast ones take more, and all end together.
    """

    def on_train_begin(
        self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any
    ) -> None:
        _require_supported(args)
        # The Trainer has already loaded any checkpoint, so the swarm never takes that for a step.
        is_shared = self._max_steps is not None
        # With a shared schedule, `global_step` counts this peer's steps, and the scheduler those of the swarm.
        step = count_of(kwargs["lr_scheduler"], state.global_step) if is_shared else state.global_step
        batch_size = args.train_batch_size * args.gradient_accumulation_steps * args.world_size
        swarm = self._join(kwargs["model"], [kwargs["optimizer"]], step, state.max_steps, batch_size)
        if (frame := _trainer_frame()) is not None:
            _leave_when_abandoned(swarm, frame)
            # This callback has to see the decisions of all others, such as early stopping, before the Trainer saves.
            handler = frame.f_locals["self"].callback_handler
            handler.callbacks = sorted(handler.callbacks, key=lambda callback: callback is self)
            if is_shared:
                _repeat_last_epoch(frame.f_locals["self"], swarm)
        self._folder = OutputFolder(args.output_dir, swarm)
        args.output_dir = self._folder.path
        self._was_stopping = False
        missed_steps = max(0, swarm.steps - state.global_step)
        swarm._schedule.add(kwargs["lr_scheduler"])
        # Raising `global_step` instead would make the Trainer average its first loss over steps that it never took.
        state.max_steps = max(state.global_step + 1, state.max_steps - missed_steps)
        if is_shared:
            _plan_remaining_steps(state, swarm)
        missed_batches = missed_steps * args.gradient_accumulation_steps * args.world_size
        seed = args.seed if args.data_seed is None else args.data_seed
        self._split_loader(kwargs["train_dataloader"], swarm, seed, missed_batches, _repeated_samples(args))

    def on_step_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any) -> None:
        if self.swarm is None or self.summary is not None:
            return
        self.swarm.step()
        if self._max_steps is not None:
            _plan_remaining_steps(state, self.swarm)
        # Another callback may stop training to save before a preemption, which must not wait for the other peers.
        if self.swarm.done or state.global_step >= state.max_steps:
            control.should_training_stop = True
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

    def _finish_before_saving(self, args: TrainingArguments, control: TrainerControl) -> None:
        if self.swarm is not None:
            self.summary = self.swarm._finish(None)
            control.should_save = control.should_save or args.save_strategy == "steps"


def _plan_remaining_steps(state: TrainerState, swarm: Swarm) -> None:
    """Keeps the Trainer's limit ahead of its count. The Trainer checks the next step before the callback sees it."""
    state.max_steps = state.global_step + (0 if swarm.done else 1 + (swarm._schedule.max_steps or 0) - swarm.progress)


def _repeat_last_epoch(trainer: Any, swarm: Swarm) -> None:
    """Lets a fast peer train on, because the Trainer has fixed its number of epochs before it calls any callback."""
    if not hasattr(trainer, "_run_epoch"):
        warn("this peer stops after its last epoch, even if it is faster than the others; upgrade to transformers 5.3")
        return

    def run_epoch(*, epoch: int, **arguments: Any) -> None:
        is_last = epoch >= trainer.state.num_train_epochs - 1
        for each in itertools.count(epoch):
            type(trainer)._run_epoch(trainer, epoch=each, **arguments)
            if not is_last or trainer.control.should_training_stop:
                return
            trainer.control = trainer.callback_handler.on_epoch_begin(trainer.args, trainer.state, trainer.control)

    trainer._run_epoch = run_epoch
    swarm._cleanup.callback(vars(trainer).pop, "_run_epoch", None)


def _trainer_frame() -> FrameType | None:
    """Returns the innermost call of a `Trainer`, which does not pass itself to its callbacks."""
    frames = (frame for frame, _ in traceback.walk_stack(inspect.currentframe()))
    return next((frame for frame in frames if isinstance(frame.f_locals.get("self"), Trainer)), None)


def _leave_when_abandoned(swarm: Swarm, frame: FrameType) -> None:
    """Makes the peer leave once `frame` has ended, because the Trainer does not report exceptions to its callbacks."""
    thread = threading.get_ident()

    def is_running() -> bool:
        top = sys._current_frames().get(thread)
        return top is not None and any(each is frame for each, _ in traceback.walk_stack(top))

    def watch() -> None:
        while not swarm._has_left and is_running():
            time.sleep(WATCH_INTERVAL_SECONDS)
        swarm.leave()

    threading.Thread(target=watch, name="murmuration-trainer", daemon=True).start()


def _repeated_samples(args: TrainingArguments) -> int:
    """Returns how many consecutive samples of a stream belong together. TRL's GRPO and RLOO repeat their prompts."""
    names = ("generation_batch_size", "steps_per_generation", "num_iterations")
    return math.prod(getattr(args, name, None) or 1 for name in names)


def _is_score(name: str, value: object) -> bool:
    return isinstance(value, numbers.Real) and not name.endswith(_BOOKKEEPING_SUFFIXES)


def _require_supported(args: TrainingArguments) -> None:
    if args.fsdp:
        raise unsupported("FSDP")
    # `accelerate launch` sets the plugin without the argument.
    if args.deepspeed or getattr(args, "deepspeed_plugin", None):
        raise unsupported("DeepSpeed")
    if args.load_best_model_at_end:
        raise MurmurationError(
            "CONFIG_INVALID",
            "load_best_model_at_end: each peer would end with its own best checkpoint instead of the shared model; "
            "turn this off, and load trainer.state.best_model_checkpoint after training",
        )
