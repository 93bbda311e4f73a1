"""Applies a learning rate that is meant for the combined batch of a DDP job to the batch of one peer."""

import inspect
import math
import sys
import threading
import traceback
from collections.abc import Hashable, Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim import Optimizer

from .group import Group
from .model import parameters_of
from .swarm import Swarm

# The peer is asked for the factor after this many steps, because reading the measurements waits for the device.
INTERVAL_STEPS = 8
SMOOTHING = 0.1


class RateScale:
    """Multiplies the learning rates by the peer's factor during each step, so the script still sees its own rates.

    The factor for SGD depends on `loss / |gradient|^2`. The loss is the one that `backward` was called on, so it may be
    scaled by a `GradScaler`, or divided for accumulation. The reduced gradients are scaled alike, so that cancels out.
    """

    def __init__(self, model: nn.Module, optimizers: Sequence[Optimizer], group: Group) -> None:
        self._optimizers, self._group = optimizers, group
        self._sgd = next((each for each in optimizers if isinstance(each, torch.optim.SGD)), None)
        self._is_measured = self._sgd is not None and group.is_leader
        self._has_batch_norm = any(isinstance(each, nn.modules.batchnorm._BatchNorm) for each in model.modules())
        self._thread = threading.get_ident()
        # The peer's answers arrive in the background, and all ranks of the site adopt them at the same step.
        self._answers = dict.fromkeys(optimizers, 1.0)
        self._factors = dict(self._answers)
        self._steps = dict.fromkeys(optimizers, 0)
        self._rates: dict[Optimizer, list[Any]] = {}
        self._backwards = 0
        self._loss: Tensor | None = None
        self._norms: dict[Hashable, Tensor] = {}
        self._means: Tensor | None = None
        self._effective_rate = 0.0

    def start(self, swarm: Swarm) -> None:
        self._swarm = swarm
        measured = parameters_of(self._sgd) if self._sgd is not None and self._is_measured else []
        last = [each for each in measured if each.requires_grad][-1:]
        # Unlike the hooks of a module, those of a tensor are neither copied nor pickled.
        hooks = [each.register_post_accumulate_grad_hook(self._count_backward) for each in last]  # type: ignore[no-untyped-call]
        for each in self._optimizers:
            hooks += [each.register_step_pre_hook(self._before_step), each.register_step_post_hook(self._restore)]
        for hook in hooks:
            swarm._cleanup.callback(hook.remove)

    def record_loss(self) -> None:
        """Call during `backward`. On a GPU, that runs in another thread than the one that waits for it."""
        if not self._is_measured:
            return
        backward = inspect.unwrap(torch.autograd.backward).__code__
        frames = (frame for frame, _ in traceback.walk_stack(sys._current_frames()[self._thread]))
        losses: Any = next((frame.f_locals["tensors"] for frame in frames if frame.f_code is backward), ())
        losses = [losses] if torch.is_tensor(losses) else losses
        self._loss = losses[0].detach().float().sum() if len(losses) == 1 and losses[0].numel() == 1 else None

    def record_gradients(self, bucket: Hashable, gradients: Tensor) -> None:
        if self._is_measured:
            self._norms[bucket] = torch.linalg.vector_norm(gradients, dtype=torch.float32)

    def _count_backward(self, _: Tensor) -> None:
        self._backwards += 1

    @torch.compiler.disable  # type: ignore[untyped-decorator]
    def _before_step(self, optimizer: Optimizer, *_: object) -> None:
        # The last step may have raised an exception.
        self._restore(optimizer)
        if optimizer is self._sgd and self._is_measured:
            self._measure(optimizer)
        steps, self._steps[optimizer] = self._steps[optimizer], self._steps[optimizer] + 1
        if steps < INTERVAL_STEPS or steps % INTERVAL_STEPS == 0:
            with self._swarm._requesting():
                self._factors[optimizer] = self._group.lead(lambda: self._ask(optimizer))
        self._rates[optimizer] = [group["lr"] for group in optimizer.param_groups]
        for group in optimizer.param_groups:
            group["lr"] = group["lr"] and self._factors[optimizer] * group["lr"]

    def _restore(self, optimizer: Optimizer, *_: object) -> None:
        for group, rate in zip(optimizer.param_groups, self._rates.pop(optimizer, ())):
            group["lr"] = rate

    def _measure(self, optimizer: Optimizer) -> None:
        loss, norms, backwards = self._loss, self._norms, self._backwards
        self._loss, self._norms, self._backwards = None, {}, 0
        gradients = [
            each.grad for each in parameters_of(optimizer) if each.grad is not None and not each.grad.is_sparse
        ]
        if loss is None or not norms or not gradients:
            return
        clipped = torch.stack([each.float() for each in torch._foreach_norm(gradients)]).norm()
        clipped = clipped / (1 if (scale := getattr(optimizer, "grad_scale", None)) is None else scale)
        values = torch.stack([max(1, backwards) * loss, torch.stack(list(norms.values())).norm() * clipped])
        means = values if self._means is None else self._means.lerp(values, SMOOTHING)
        self._means = means.where(
            values.isfinite().all(), means.nan_to_num(0, 0, 0) if self._means is None else self._means
        )

    def _ask(self, optimizer: Optimizer) -> float:
        peer, sgd = self._swarm._syncs.peer, None
        assert peer is not None
        if optimizer is self._sgd:
            rates = (float(each["lr"]) / max(1e-3, 1 - each["momentum"]) for each in optimizer.param_groups)
            self._effective_rate = max(self._effective_rate, *rates)
            loss, squares = (0.0, 0.0) if self._means is None else self._means.tolist()
            sgd = {
                "loss": loss,
                "squares": squares if self._effective_rate > 0 and math.isfinite(squares) else None,
                "effectiveRate": self._effective_rate,
                "hasBatchNorm": self._has_batch_norm,
            }
        peer.stream.defer(lambda: self._answers.update({optimizer: peer.sidecar.request("scale", sgd=sgd)["scale"]}))
        return self._answers[optimizer]
