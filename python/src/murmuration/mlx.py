"""Trains an MLX model in a swarm.

swarm = murmuration.mlx.join(model, optimizer)
for batch in swarm.split(batches):
    loss, gradients = loss_and_grad(model, batch)
    optimizer.update(model, gradients)
    swarm.step()
swarm.finish()
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Unpack

import mlx.core as mx
from mlx import nn, optimizers
from mlx.utils import tree_flatten, tree_map_with_path

from ._arrays import model_file
from ._arrays.backend import LoopArrays, Naming, Role, Shape
from ._arrays.layout import Layout, laid_out
from ._arrays.mlx_average import STATISTICS, MlxAverage
from ._arrays.mlx_backend import MlxBackend
from ._arrays.mlx_optimizer import MlxOptimizerState
from ._arrays.mlx_quantized import describe_quantized, is_quantized, shape_of
from ._arrays.swarm import ArraySwarm
from ._core.arguments import JoinOptions

__all__ = ["Swarm", "join", "load"]

_EMA = "ema:"
_CONVOLUTIONS = (nn.Conv1d, nn.Conv2d, nn.Conv3d)
_TRANSPOSED_CONVOLUTIONS = (nn.ConvTranspose1d, nn.ConvTranspose2d, nn.ConvTranspose3d)
_PEFT_PREFIX = "base_model.model."
_PEFT_FACTORS = {"lora_a": "lora_A.default.weight", "lora_b": "lora_B.default.weight"}


def join(
    model: nn.Module,
    optimizer: optimizers.Optimizer,
    *,
    scheduler: Callable[[Any], Any] | None = None,
    ema: nn.Module | None = None,
    layout: Layout | None = None,
    **options: Unpack[JoinOptions],
) -> Swarm:
    """Joins a swarm, waits for the other peers, and overwrites the model with the swarm's weights.

    Other peers see the weights as PyTorch names and stores them, and the LoRA layers of `mlx_lm` as PEFT does.

    Args:
        model: The model. Freeze layers first.
        optimizer: Its momentum is cleared after a bad step. A `state` folder keeps its state.
        scheduler: A schedule, such as `cosine_decay(...)`, that sets the learning rate from `Swarm.progress`. With
            `max_steps`, the optimizer's own schedule is the default.
        ema: A second model that holds a moving average of the weights, and then ends equal on all peers. A
            `state` folder keeps it.
        layout: Renames and transposes the tensors further, if the other peers' model is built differently.
        **options: The options of `murmuration.join`.
    """
    if not isinstance(model, nn.Module) or not isinstance(ema, (nn.Module, type(None))):
        raise TypeError("model and ema must be instances of mlx.nn.Module")
    if not isinstance(optimizer, optimizers.Optimizer):
        raise TypeError(f"optimizer must be an mlx.optimizers.Optimizer, but got {type(optimizer).__name__}")
    averages = [] if ema is None else [MlxAverage(model, ema)]
    saved: list[LoopArrays] = [MlxOptimizerState(model, optimizer), *averages]
    swarm = Swarm(_Module(model, optimizer, ema), saved, scheduler, layout, options)
    for each in averages:
        each.after_join()
    return swarm


def load(model: nn.Module, path: str | os.PathLike[str], *, layout: Layout | None = None) -> None:
    """Overwrites a model with a file that `Swarm.save` has written. `layout` is that of `join`."""
    model_file.load(MlxBackend(), _Module(model, None, None), layout, path)


class Swarm(ArraySwarm):
    """A training loop's membership in a swarm. Leaving its `with` block calls `finish`, or `leave` on an exception."""

    def __init__(
        self,
        module: _Module,
        saved: Sequence[LoopArrays],
        scheduler: Callable[[Any], Any] | None,
        layout: Layout | None,
        options: Mapping[str, Any],
    ) -> None:
        super().__init__(MlxBackend(), module, layout, options, [module.model], module.quantized(layout), saved)
        self._schedules: list[tuple[optimizers.Optimizer, Callable[[Any], Any]]] = []
        for each in module.optimizers if scheduler is not None or self._schedule.max_steps is not None else ():
            # The optimizer would evaluate its schedule at this peer's own step.
            if (own := each._schedulers.pop("learning_rate", None)) is not None:
                self._cleanup.callback(each._schedulers.update, learning_rate=own)
            if (schedule := scheduler or own) is not None:
                self._schedules.append((each, schedule))
        self._follow()

    def step(self) -> None:
        """Call it after each `optimizer.update`, outside of `mx.compile`. It evaluates the model's parameters."""
        self._step()
        self._follow()

    def correct(self, gradients: Any) -> Any:
        """Adds the control variates, if the peers' data differs. Call it before the update, outside of `mx.compile`."""
        corrected = self._weights.variates.correct(dict(tree_flatten(gradients)))
        return tree_map_with_path(corrected.get, gradients) if corrected else gradients

    def _follow(self) -> None:
        for optimizer, schedule in self._schedules:
            optimizer.learning_rate = schedule(mx.array(self.progress))


class _Module:
    """Implements `Model`."""

    framework = "mlx"
    sync_hint = "keep no other copy of the weights, and pass model.state as the inputs and outputs of mx.compile"

    def __init__(self, model: nn.Module, optimizer: optimizers.Optimizer | None, ema: nn.Module | None) -> None:
        self.model, self._ema = model, ema
        self.optimizers = [] if optimizer is None else getattr(optimizer, "optimizers", [optimizer])
        self.is_linear = all(isinstance(each, optimizers.SGD) for each in self.optimizers)
        self._layers = dict(model.named_modules())
        self._prefix = _PEFT_PREFIX if any(map(_is_lora, self._layers.values())) else ""

    def arrays(self) -> dict[str, tuple[Any, Role]]:
        trainable = _floats(self.model.trainable_parameters())
        # The step's own time must not count as that of the sync.
        mx.eval(trainable)
        found: dict[str, tuple[Any, Role]] = {}
        for key, array in _floats(self.model.parameters()).items():
            found[key] = array, "trainable" if key in trainable else self._untrained_role(key)
        averages = {} if self._ema is None else _floats(self._ema.parameters())
        return found | {_EMA + key: (array, "average") for key, array in averages.items()}

    def naming(self, key: str, shape: Shape) -> Naming:
        path, _, leaf = key.rpartition(".")
        layer, last, axes = self._layers.get(path), len(shape) - 1, tuple(range(len(shape)))
        name = self._prefix + key
        scale = getattr(layer, "scale", None) if leaf == "lora_b" else None
        scale = float(scale) if isinstance(scale, (int, float)) else None
        if _is_lora(layer) and leaf in _PEFT_FACTORS:
            return Naming(name.removesuffix(leaf) + _PEFT_FACTORS[leaf], (1, 0), 1, scale)
        parent, _, attribute = path.rpartition(".")
        if attribute == "linear" and _is_lora(self._layers.get(parent)):
            name = name.removesuffix(f"linear.{leaf}") + f"base_layer.{leaf}"
        if leaf == "weight" and isinstance(layer, _TRANSPOSED_CONVOLUTIONS):
            return Naming(name, (last, *axes[:last]))
        if leaf == "weight" and isinstance(layer, (nn.Linear, *_CONVOLUTIONS)):
            return Naming(name, (0, last, *axes[1:last]), 0)
        return Naming(name, axes, scale=scale)

    def quantized(self, layout: Layout | None) -> list[dict[str, Any]]:
        described = []
        for path, layer in self._layers.items():
            if is_quantized(layer):
                key, shape = f"{path}.weight".removeprefix("."), shape_of(layer)
                described += describe_quantized(layer, laid_out(self.naming(key, shape), shape, layout))
        return described

    def store(self, arrays: Mapping[str, Any]) -> None:
        for module, is_average in ((self.model, False), (self._ema, True)):
            own = [(key.removeprefix(_EMA), each) for key, each in arrays.items() if key.startswith(_EMA) == is_average]
            if module is not None and own:
                # A partial tree cannot skip an item in a list of arrays.
                module.update(tree_map_with_path(dict(own).get, module.parameters()))
        mx.eval(dict(arrays))

    @contextlib.contextmanager
    def evaluating(self) -> Iterator[tuple[()]]:
        is_training = self.model.training
        self.model.eval()
        try:
            yield ()
        finally:
            self.model.train(is_training)

    def learning_rate(self) -> float | None:
        rates = (each.state.get("learning_rate") for each in self.optimizers)
        return max((float(rate) for rate in rates if rate is not None), default=None)

    def clear_momentum(self) -> None:
        for each in self.optimizers:
            _clear(each.state, "v" if isinstance(each, (optimizers.SGD, optimizers.Muon)) else "m")

    def seed(self, seed: int) -> None:
        mx.random.seed(seed)

    def _untrained_role(self, key: str) -> Role:
        path, _, leaf = key.rpartition(".")
        if leaf in ("scales", "biases") and is_quantized(self._layers.get(path)):
            return "packed"
        return "buffer" if key.endswith(STATISTICS) else "frozen"


def _floats(tree: Any) -> dict[str, Any]:
    return {key: array for key, array in tree_flatten(tree) if mx.issubdtype(array.dtype, mx.floating)}


def _is_lora(layer: Any) -> bool:
    return layer is not None and all(name in layer for name in ("linear", *_PEFT_FACTORS)) and layer.lora_a.ndim == 2


def _clear(state: Any, momentum: str) -> None:
    """Changes the containers in place, because a compiled step refers to them. Values that are not finite become 0."""
    for key, value in list(state.items() if isinstance(state, dict) else enumerate(state)):
        if isinstance(value, (dict, list)):
            _clear(value, momentum)
        elif isinstance(value, mx.array) and mx.issubdtype(value.dtype, mx.floating):
            state[key] = mx.zeros_like(value) if key == momentum else mx.nan_to_num(value, 0, 0, 0)
