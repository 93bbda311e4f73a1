"""Reconciles the best checkpoint of the Hugging Face `Trainer` with the best model of the swarm."""

import math
from collections.abc import Callable, Mapping
from typing import Any

from ..._core.errors import MurmurationError
from ..._core.membership import Summary
from ..._core.peer import BestModel
from ..model import tensors_of
from ..swarm import Swarm
from .trainer_hooks import has_phases

# Two machines score one model alike up to this relative error.
ROUNDING = 1e-5


def metric_of(args: Any) -> str | None:
    name: str | None = args.metric_for_best_model
    return None if name is None else f"eval_{name.removeprefix('eval_')}"


def directions_of(args: Any, keep_best: str | None) -> dict[str, bool]:
    """See `with_direction`."""
    applies = keep_best is not None and args.greater_is_better is not None and metric_of(args) in (None, keep_best)
    return {"TrainingArguments.greater_is_better": args.greater_is_better} if applies else {}


def require_support(trainer: Any, args: Any, model: Any, options: Mapping[str, Any]) -> None:
    """Raises an error if this peer cannot have `load_best_model_at_end`."""
    if any(options.get(name) is not None for name in ("sparsity", "bits")):
        problem = "another peer's checkpoint cannot replace a compressed replica; turn this off on this peer"
    elif any(each.is_sharded for each in tensors_of(model)):
        problem = "one rank cannot load the best checkpoint of a sharded model; turn this off on this peer"
    elif not has_phases(trainer):
        problem = "the peers cannot agree on the best checkpoint; upgrade to transformers 5.3"
    elif (keep_best := options.get("keep_best")) not in (None, metric := metric_of(args)):
        problem = f"metric_for_best_model chooses by {metric}, but keep_best by {keep_best}; give both the same metric"
    else:
        return
    raise MurmurationError("CONFIG_INVALID", f"load_best_model_at_end: {problem}")


def finish(trainer: Any, swarm: Swarm, load: Callable[[], None]) -> Summary:
    """Ends with the best model of all peers. It replaces this peer's best checkpoint, unless that scores better."""
    state, sign = trainer.state, -1 if trainer.args.greater_is_better else 1
    is_latest = state.best_global_step == state.global_step
    own_loss = math.inf if state.best_metric is None else sign * float(state.best_metric)
    summary = swarm._finish(None, BestModel(own_loss, None if is_latest else load) if math.isfinite(own_loss) else None)
    if swarm._keep_best is not None and summary["complete"] and swarm._best_loss is not None:
        loss = swarm._best_loss
    else:
        # The model is the mean of the replicas, or was scored on another peer's data.
        loss = sign * _score(trainer)
    if loss <= own_loss + ROUNDING * abs(own_loss):
        state.best_metric = sign * loss
        trainer.save_model(state.best_model_checkpoint, _internal_call=True)
    else:
        scores = f"the final model's {metric_of(trainer.args)} is {sign * loss:.4g}"
        problem = f"{scores}, so {state.best_model_checkpoint} keeps this peer's own model with {sign * own_loss:.4g}"
        swarm._warn("BEST_CHECKPOINT_DIFFERS", f"{problem}; with keep_best, all peers choose the same model")
    return summary


def _score(trainer: Any) -> float:
    """Evaluates the model, without an entry in the history or an event for the callbacks."""
    handler, history = trainer.callback_handler, trainer.state.log_history
    callbacks, handler.callbacks, trainer.state.log_history = handler.callbacks, [], [*history]
    try:
        return float(trainer.evaluate()[metric_of(trainer.args)])
    finally:
        handler.callbacks, trainer.state.log_history = callbacks, history
