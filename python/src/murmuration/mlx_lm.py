"""Fine-tunes in a swarm with the trainer of `mlx_lm`."""

import dataclasses
import itertools
from collections.abc import Callable, Iterator
from typing import Any, Unpack

import mlx.core as mx
from mlx.utils import tree_flatten
from mlx_lm.tuner import trainer

from ._core.arguments import JoinOptions
from ._core.errors import MurmurationError
from ._core.membership import Summary
from ._core.state_file import planning
from .mlx import Swarm, join

__all__ = ["train"]


def train(
    model: Any,
    optimizer: Any,
    train_dataset: Any,
    val_dataset: Any = None,
    args: Any = None,
    loss: Callable[..., Any] = trainer.default_loss,
    iterate_batches: Callable[..., Iterator[Any]] = trainer.iterate_batches,
    training_callback: Any = None,
    *,
    split: bool = True,
    **options: Unpack[JoinOptions],
) -> Summary:
    """Replaces `mlx_lm.tuner.trainer.train`. When it returns, the adapter and its file are the same on all peers.

    Args:
        split: Whether to deal the samples to the peers. Pass False if each has its own.
        **options: The options of `murmuration.join`. With `max_steps`, the swarm ends the run, and not `args.iters`.
    """
    if mx.distributed.init().size() > 1:
        raise MurmurationError("CONFIG_INVALID", "model: mlx.distributed is not supported; make each machine a peer")
    args = args or trainer.TrainingArgs()
    accumulation, max_steps = args.grad_accumulation_steps, options.get("max_steps")
    options.setdefault("batch_size", args.batch_size * accumulation)
    with planning(args.iters // accumulation):
        swarm = join(model, optimizer, **options)
    with swarm:
        # The trainer compiles its step, so its user cannot add `correct`.
        swarm._correction_hint = "mix the data, or write a loop with murmuration.mlx.join and swarm.correct"
        # One peer may have to do all the shared work.
        total = args.iters if max_steps is None else max_steps * swarm.peers * accumulation
        iterations = max(0, total - swarm.steps * accumulation)
        last_step = swarm.steps + iterations // accumulation

        def batches(*, loop: bool = False, **settings: Any) -> Iterator[Any]:
            if not loop:
                return iterate_batches(**settings)
            return _stepping(iterate_batches(loop=True, **settings), swarm, accumulation)

        data, own_args = (
            swarm.split(train_dataset) if split else train_dataset,
            dataclasses.replace(args, iters=iterations),
        )
        trainer.train(model, optimizer, data, val_dataset, own_args, loss, batches, _Reports(swarm, training_callback))
        # The trainer asks for no batch after its last step.
        if swarm.steps < last_step and not swarm.done:
            swarm.step()
    mx.save_safetensors(str(args.adapter_file), dict(tree_flatten(model.trainable_parameters())))
    return swarm.finish()


def _stepping(batches: Iterator[Any], swarm: Swarm, accumulation: int) -> Iterator[Any]:
    """The trainer has no hook after a step, but asks for its next batch then."""
    for count, batch in enumerate(itertools.takewhile(lambda _: not swarm.done, batches), 1):
        yield batch
        if count % accumulation == 0:
            swarm.step()


@dataclasses.dataclass
class _Reports:
    """Logs the trainer's losses, and passes them on to the user's callback."""

    swarm: Swarm
    callback: Any

    def on_train_loss_report(self, report: dict[str, Any]) -> None:
        self.swarm.log(loss=report["train_loss"])
        if self.callback is not None:
            self.callback.on_train_loss_report(report)

    def on_val_loss_report(self, report: dict[str, Any]) -> None:
        self.swarm.log(val_loss=report["val_loss"])
        if self.callback is not None:
            self.callback.on_val_loss_report(report)
