"""Trains in a swarm with the Hugging Face `Trainer`."""

from __future__ import annotations

import inspect
import numbers
import warnings
from typing import Any

from transformers import TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from ._errors import MurmurationError
from ._model import unsupported
from ._sampler import shard_loader
from ._scheduler import advance
from ._swarm import Summary, Swarm, join

__all__ = ["SwarmCallback"]

# The Trainer logs its throughput and other totals together with the scores.
_BOOKKEEPING_SUFFIXES = ("_runtime", "_per_second", "_preparation_time", "total_flos", "num_input_tokens_seen")


class SwarmCallback(TrainerCallback):  # type: ignore[misc]
    """Makes a `Trainer` a peer of a swarm: `Trainer(..., callbacks=[SwarmCallback()])`.

    The peer joins when training begins. When `train` returns, all peers hold the same weights.

    Pass the whole training set and the same seed on every peer, and the callback deals the samples to the peers. Each
    peer takes as many steps as it would alone, so the swarm passes over the data `peers` times per epoch. An iterable
    dataset has to select its own share, by reading `swarm.shard` and `swarm.peers` when it is iterated.

    A peer that joins late or restarts continues at the swarm's learning rate, and takes only the remaining steps.

    Args:
        **options: The arguments of `murmuration.join`, except for the model, the optimizer and the scheduler.
    """

    swarm: Swarm | None = None
    """This peer's membership, once training has begun."""
    summary: Summary | None = None
    """The result of `Swarm.finish`, once training has ended."""

    def __init__(self, **options: Any) -> None:
        # Report a misspelled option now, not after the model and the data have loaded.
        inspect.signature(join).bind(None, None, scheduler=None, **options)
        self._options = options

    def on_train_begin(
        self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any
    ) -> None:
        _require_supported(args)
        if self.swarm is not None:
            # The Trainer begins again after an error, for example to try a smaller batch size.
            self.swarm.leave()
        self.summary = None
        # The Trainer has already loaded any checkpoint, so the swarm never takes that for a step.
        self.swarm = swarm = join(kwargs["model"], kwargs["optimizer"], **self._options)
        missed_steps = max(0, swarm.steps - state.global_step)
        advance(kwargs["lr_scheduler"], swarm.steps)
        # Raising `global_step` instead would make the Trainer average its first loss over steps that it never took.
        state.max_steps = max(state.global_step + 1, state.max_steps - missed_steps)
        missed_samples = missed_steps * state.train_batch_size * args.gradient_accumulation_steps * args.world_size
        is_sharded = shard_loader(kwargs["train_dataloader"], swarm.shard, swarm.peers, missed_samples)
        if not is_sharded and swarm.peers > 1:
            warnings.warn(
                "SwarmCallback cannot split an iterable dataset or a custom batch sampler. Make sure that each peer "
                "reads different data, for example by using callback.swarm.shard and callback.swarm.peers.",
                stacklevel=1,
            )

    def on_log(self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any) -> None:
        # The Trainer also logs evaluations before and after training.
        if self.swarm is not None and self.summary is None:
            self.swarm.log(**{name: each for name, each in kwargs["logs"].items() if _is_score(name, each)})

    def on_train_end(
        self, args: TrainingArguments, state: TrainerState, control: TrainerControl, **kwargs: Any
    ) -> None:
        if self.swarm is not None:
            self.summary = self.swarm.finish()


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
            "load_best_model_at_end: each peer would publish the jump to its own best checkpoint as if it had learned "
            "it; turn this off, and load trainer.state.best_model_checkpoint after training",
        )
