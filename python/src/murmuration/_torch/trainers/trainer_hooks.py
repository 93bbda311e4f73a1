"""Extends the Hugging Face `Trainer` where its callbacks do not reach. All changes are undone when the peer leaves."""

import copy
import functools
import inspect
import itertools
import math
import traceback
from collections.abc import Callable, Mapping
from types import FrameType
from typing import Any

from transformers import DefaultFlowCallback, Trainer, TrainerControl, TrainerState, TrainingArguments

from ..swarm import Swarm

# Between `on_train_begin` and `on_train_end`, the Trainer does all its work in these methods and in callbacks.
PHASES = ("_evaluate", "_run_epoch", "_finalize_training")


def trainer_frame() -> FrameType | None:
    """Returns the innermost call of a `Trainer`, which does not pass itself to its callbacks."""
    frames = (frame for frame, _ in traceback.walk_stack(inspect.currentframe()))
    return next((frame for frame in frames if isinstance(frame.f_locals.get("self"), Trainer)), None)


def has_phases(trainer: Any) -> bool:
    """Returns whether the Trainer has the methods that this module wraps, as it does from transformers 5.3 on."""
    return all(hasattr(trainer, name) for name in PHASES)


def wrap(owner: Any, name: str, swarm: Swarm, wrapper: Callable[..., Any]) -> None:
    """Replaces a method with `wrapper`, which gets the original as its first argument."""
    if name in vars(owner):
        swarm._cleanup.callback(setattr, owner, name, vars(owner)[name])
    else:
        swarm._cleanup.callback(delattr, owner, name)
    setattr(owner, name, functools.partial(wrapper, getattr(owner, name)))


def leave_on_exception(trainer: Any, swarm: Swarm) -> None:
    """The Trainer does not report exceptions to its callbacks, and the other peers would wait for this one."""
    depth = 0

    def guard(method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        nonlocal depth
        depth += 1
        try:
            return method(*args, **kwargs)
        except BaseException as error:
            # The caller of a nested phase may still handle the exception.
            if depth == 1:
                swarm._leave_after(error, is_acknowledged=True)
            raise
        finally:
            depth -= 1

    for name in PHASES:
        wrap(trainer, name, swarm, guard)
    wrap(trainer.callback_handler, "call_event", swarm, guard)
    # The event in which the peer has joined is still being delivered to the later callbacks.
    for callback in trainer.callback_handler.callbacks:
        wrap(callback, "on_train_begin", swarm, guard)


def lift_limits(trainer: Any, swarm: Swarm, variables: Mapping[str, Any], is_lifted: Callable[[], bool]) -> None:
    """Lets a peer train past its last epoch and step while `is_lifted`, until the callback ends the run.

    Args:
        variables: Those of the Trainer's loop, which has fixed its epochs before it calls any callback.
    """
    names = inspect.signature(Trainer._run_epoch).parameters.keys() - {"self", "epoch"}
    arguments = {name: variables[name] for name in names if name in variables}
    # A peer that resumes may be past its last epoch already.
    first_extra_epoch = max(arguments["epochs_trained"], trainer.state.num_train_epochs)

    def finalize(method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        for epoch in itertools.count(first_extra_epoch):
            if trainer.control.should_training_stop or swarm.done or not is_lifted():
                break
            trainer.control = trainer.callback_handler.on_epoch_begin(trainer.args, trainer.state, trainer.control)
            trainer._run_epoch(epoch=epoch, **arguments)
        return method(*args, **kwargs)

    def on_step_end(method: Callable[..., Any], args: Any, state: Any, control: Any, **kwargs: Any) -> Any:
        return method(args, _with_max_steps(state, math.inf) if is_lifted() else state, control, **kwargs)

    wrap(trainer, "_finalize_training", swarm, finalize)
    for callback in trainer.callback_handler.callbacks:
        if isinstance(callback, DefaultFlowCallback):
            wrap(callback, "on_step_end", swarm, on_step_end)


def end_at_this_step(args: TrainingArguments, state: TrainerState, control: TrainerControl) -> None:
    """Makes the Trainer stop, evaluate and save as it would at its own last step."""
    DefaultFlowCallback().on_step_end(args, _with_max_steps(state, state.global_step), control)


def _with_max_steps(state: TrainerState, max_steps: float) -> TrainerState:
    state = copy.copy(state)
    state.max_steps = max_steps
    return state
