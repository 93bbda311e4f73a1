"""The handle that `join` returns if a rival has replaced the sidecar."""

import contextlib
import math
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from types import TracebackType
from typing import Any, Self, SupportsFloat

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.optim import Optimizer
from torch.optim.optimizer import register_optimizer_step_post_hook, register_optimizer_step_pre_hook

from .._core.arguments import checked
from .._core.errors import MurmurationError
from .._core.evaluation import Scores, checked_scores
from .._core.logging import warn
from .._core.membership import Summary
from .._core.schedule import Schedule
from .._core.share import Splitter
from .._torch import model_file
from .._torch.data.split import split
from .._torch.model import parameters_of
from .._torch.schedule_check import ScheduleCheck
from ..rivals import flatten, overwrite, trainable
from . import trace
from .lockstep import Lockstep, digest_of
from .process_group import install
from .steps import around_backward, report_step, reported_backward
from .strategy import load_strategy

# The options of `join` that only the sidecar has, and that would change the result.
SIDECAR_OPTIONS = {"keepBest": "keep_best", "untrusted": "untrusted", "sparsity": "sparsity", "bits": "bits"}


class RivalSwarm:
    """Has the public interface of `Swarm`, and calls a `Strategy` around the script's steps."""

    def __init__(
        self, model: nn.Module, optimizers: Sequence[Optimizer], options: Mapping[str, Any], broadcast_buffers: bool
    ) -> None:
        _require_supported(model, optimizers, options)
        install()
        dist.init_process_group("gloo")
        self.shard, self.peers = self._share = trace.place()
        self.steps: int = options.get("step", 0)
        self.addresses: list[str] = []
        self.done, self.is_main = False, self.shard == 0
        self._schedule = Schedule(options.get("maxSteps"))
        self._schedule.advance(self.steps, 0)
        self._model, self._parameters, self._optimizers = model, trainable(model), list(optimizers)
        self._buffers = list(model.buffers()) if broadcast_buffers else []
        self._splitter, self._lockstep = Splitter(split, self.shard, self.peers), Lockstep()
        self._first_step, self._is_stepping, self._is_manual = self.steps, False, False
        self._schedule_check: ScheduleCheck | None = None
        self._warnings: list[str] = []
        self._summary: Summary | None = None
        size = sum(each.numel() for each in self._parameters)
        trace.record("model", parameters=size, initialWeights=digest_of(self._parameters), resumedAt=self.steps)
        self._copy_from_first(list(model.parameters()))
        self._strategy = load_strategy(model)
        self._hooks = contextlib.ExitStack()
        self._hooks.callback(self._schedule.release)
        self._hooks.callback(around_backward(self._backward))
        self._hooks.enter_context(register_optimizer_step_pre_hook(self._before_optimizer))
        self._hooks.enter_context(register_optimizer_step_post_hook(self._after_optimizer))

    @property
    def progress(self) -> int:
        return self._schedule.progress

    def split(self, data: Any, *more: Any, seed: int = 0) -> Any:
        return self._splitter.split(data, more, seed)

    def step(self) -> None:
        self._is_manual = True
        self._end_step(None)

    def log(self, /, **values: SupportsFloat) -> None:
        trace.log(**values)

    def evaluate(
        self, function: Callable[[], Mapping[str, SupportsFloat]], weight: float = 1, timeout: object = None
    ) -> Scores:
        weight = checked("weight", weight)
        self.done = self._lockstep.meet("evaluates", self.done)
        with self._shared_weights():
            own = checked_scores(function()) if weight > 0 else {}
        sites = self._lockstep.share([weight, own])
        scores = Scores()
        for name in dict.fromkeys(name for _, each in sites for name in each):
            finite = [(share, each[name]) for share, each in sites if math.isfinite(each.get(name, math.nan))]
            total = sum(share for share, _ in finite)
            scores[name] = sum(share * score for share, score in finite) / total if finite else math.nan
        scores.shards = [shard for shard, (share, _) in enumerate(sites) if share > 0]
        scores.weight = sum(share for share, _ in sites)
        trace.record("evaluation", pooled=_finite(scores), own=_finite(own), weight=scores.weight)
        return scores

    def stop(self) -> None:
        self.done = True

    def finish(self, timeout: object = None) -> Summary:
        if self._summary is not None:
            return self._summary
        self._lockstep.meet("finishes", True)
        self._hooks.close()
        if self._schedule_check is not None:
            self._schedule_check.at_end()
        with torch.no_grad():
            self._strategy.finish()
        if not self._lockstep.are_equal(self._parameters):
            mean = flatten(self._parameters) / self.peers
            dist.all_reduce(mean)
            overwrite(self._parameters, mean)
        self._copy_from_first(self._buffers)
        fingerprint = digest_of(self._parameters)
        trace.record("finish", fingerprint=fingerprint)
        dist.destroy_process_group()
        # Only the simulator knows the traffic and the time.
        self._summary = Summary(
            fingerprint=fingerprint,
            replica_fingerprint=fingerprint,
            complete=True,
            steps=self.steps - self._first_step,
            syncs=0,
            bytes_sent=0,
            bytes_received=0,
            blocked_seconds=0,
            unpublished=0,
            warnings=self._warnings,
        )
        return self._summary

    def leave(self) -> None:
        self._hooks.close()

    def save(self, path: str | os.PathLike[str]) -> None:
        model_file.save(self._model, path, self._summary["fingerprint"] if self._summary else "", {})

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, _: BaseException | None, __: TracebackType | None) -> None:
        if kind is None:
            self.finish()

    def _warn(self, code: str, message: str) -> None:
        self._warnings.append(code)
        warn(message)
        trace.record("warning", code=code, message=message)

    @contextlib.contextmanager
    def _backward(self, loss: Any) -> Iterator[None]:
        self._begin_step()
        self._strategy.before_backward(loss)
        with reported_backward():
            yield

    def _before_optimizer(self, optimizer: Optimizer, *_: object) -> None:
        if not self._optimizers and not set(map(id, parameters_of(optimizer))).isdisjoint(map(id, self._parameters)):
            self._optimizers.append(optimizer)
        if optimizer in self._optimizers[:1]:
            self._begin_step()
            with torch.no_grad():
                self._strategy.before_step(optimizer)

    def _after_optimizer(self, optimizer: Optimizer, *_: object) -> None:
        if optimizer in self._optimizers and self._schedule_check is not None:
            self._schedule_check.after_step(optimizer)
        if optimizer in self._optimizers[-1:] and not self._is_manual:
            self._end_step(optimizer)

    def _begin_step(self) -> None:
        if not self._is_stepping:
            self.done = self._lockstep.meet("takes another step", self.done)
        self._is_stepping = True

    def _end_step(self, optimizer: Optimizer | None) -> None:
        self._begin_step()
        self._is_stepping = False
        self.steps += 1
        report_step(optimizer)
        with torch.no_grad():
            self._strategy.after_step(self.steps - self._first_step)
        self._schedule.advance(self.steps, 0)
        self._schedule.catch_up(self.steps)
        self.done = self.done or self._schedule.is_complete

    @contextlib.contextmanager
    def _shared_weights(self) -> Iterator[None]:
        shared, own = self._strategy.shared, flatten(self._parameters)
        if shared is None and not self._lockstep.are_equal(self._parameters):
            shared = self._lockstep.mean(own)
        if shared is not None:
            overwrite(self._parameters, shared)
        try:
            yield
        finally:
            overwrite(self._parameters, own)

    def _copy_from_first(self, tensors: Sequence[Tensor]) -> None:
        """Like the sidecar, it sends nothing if the tensors are equal already."""
        if not self._lockstep.are_equal(tensors):
            vector = flatten(tensors)
            dist.broadcast(vector, 0)
            overwrite(tensors, vector)


def _finite(scores: Mapping[str, float]) -> dict[str, float]:
    return {name: each for name, each in scores.items() if math.isfinite(each)}


def _require_supported(model: nn.Module, optimizers: Sequence[Optimizer], options: Mapping[str, Any]) -> None:
    own = set(map(id, model.parameters()))
    problems = [
        *(f"only adaptive has the option {name}; omit it" for key, name in SIDECAR_OPTIONS.items() if options.get(key)),
        dist.is_initialized() and "a rival needs the default process group; do not create one",
        any(id(each) not in own for optimizer in optimizers for each in parameters_of(optimizer))
        and "the optimizer updates a parameter outside of the model; make it a part of the model",
    ]
    if problem := next(filter(None, problems), None):
        raise MurmurationError("CONFIG_INVALID", f"strategy: {problem}")
