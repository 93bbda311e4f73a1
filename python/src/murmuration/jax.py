"""Trains any pytree of JAX arrays in a swarm.

swarm = murmuration.jax.join(params)
params = swarm.params
opt_state = swarm.restore(optimizer.init(params))
for batch in swarm.split(batches):
    params, opt_state = train_step(params, opt_state, batch)
    params = swarm.step(params, opt_state)
swarm.finish()
params = swarm.params
"""

from __future__ import annotations

import contextlib
import fnmatch
import functools
import os
from collections.abc import Mapping, Sequence
from typing import Any, Literal, SupportsFloat, Unpack

import jax
import jax.numpy as jnp
import numpy as np

from ._arrays import model_file
from ._arrays.backend import Naming, Role, Shape
from ._arrays.jax_backend import JaxBackend, require_supported
from ._arrays.jax_opt_state import OptState
from ._arrays.layout import Layout
from ._arrays.swarm import ArraySwarm
from ._core.arguments import JoinOptions, checked
from ._core.errors import MurmurationError

__all__ = ["Swarm", "flax_to_pytorch", "join", "load"]

_EMA = "ema:"


def join[Params](
    params: Params,
    *,
    optimizer: Literal["adaptive", "linear"] = "adaptive",
    frozen: str | Sequence[str] = (),
    buffers: str | Sequence[str] = (),
    layout: Layout | None = None,
    **options: Unpack[JoinOptions],
) -> Swarm[Params]:
    """Joins a swarm, and waits for the other peers. Go on with `Swarm.params`, which are the swarm's weights.

    Args:
        params: Any pytree. Its floating-point arrays are named by their paths, such as `Dense_0.kernel`. Other leaves
            stay local.
        optimizer: "linear" if the steps are proportional to the gradient, as with SGD, and "adaptive" for Adam and the
            like.
        frozen: The names of arrays that do not train, and so are only compared. `*` matches any text.
        buffers: The names of arrays that change without a gradient, and are copied from one peer at the end. They may
            hold integers. Flax's `batch_stats` and `nnx.BatchStat` always are buffers.
        layout: Renames and transposes arrays to match the peers of another framework, as `flax_to_pytorch` does.
        **options: The options of `murmuration.join`. The loss function of `untrusted` takes the params and a batch.
    """
    if optimizer not in ("adaptive", "linear"):
        raise TypeError(f"optimizer must be 'adaptive' or 'linear', but got {type(optimizer).__name__}")
    tree = _Tree(params, optimizer == "linear", checked("frozen", frozen), checked("buffers", buffers))
    return Swarm(tree, layout, options)


def load[Params](
    params: Params, path: str | os.PathLike[str], *, buffers: str | Sequence[str] = (), layout: Layout | None = None
) -> Params:
    """Returns a pytree like `params` with the values that `Swarm.save` has written. The options are those of `join`."""
    tree = _Tree(params, False, (), checked("buffers", buffers))
    model_file.load(JaxBackend(), tree, layout, path)
    loaded: Params = tree.trees[""]
    return loaded


def flax_to_pytorch(name: str, shape: Shape) -> str | tuple[str, Shape]:
    """A `layout` that gives Flax's dense, convolutional, embedding and normalization layers the tensors of PyTorch."""
    module, dot, leaf = name.removeprefix("params.").removeprefix("batch_stats.").rpartition(".")
    if leaf == "kernel":
        return f"{module}{dot}weight", (len(shape) - 1, len(shape) - 2, *range(len(shape) - 2))
    renamed = {"scale": "weight", "embedding": "weight", "mean": "running_mean", "var": "running_var"}
    return module + dot + renamed.get(leaf, leaf)


class Swarm[Params](ArraySwarm):
    """A training loop's membership in a swarm. Leaving its `with` block calls `finish`, or `leave` on an exception."""

    def __init__(self, tree: _Tree, layout: Layout | None, options: Mapping[str, Any]) -> None:
        self._tree = tree
        super().__init__(JaxBackend(), tree, layout, options)
        self._opt_state = OptState(lambda: self.steps)
        if self._state is not None:
            with self._requesting():
                self._state_files.append(self._opt_state.open(self._state, bool(options.get("step"))))

    @property
    def params(self) -> Params:
        """The weights after `join`, the last `step` or `finish`. Set it to finish with other ones."""
        params: Params = self._tree.trees[""]
        return params

    @params.setter
    def params(self, params: Params) -> None:
        self._tree.trees[""] = params

    @property
    def ema(self) -> Any:
        """Set it to a moving average of the weights before `finish`, and read it afterward, when it is equal on all.

        With `keep_best`, also set it before `evaluate`, and score this property.
        """
        return self._tree.trees[_EMA]

    @ema.setter
    def ema(self, ema: Any) -> None:
        self._tree.trees[_EMA] = ema

    def restore(self, opt_state: Any) -> Any:
        """Returns the optimizer state to begin with: that of the checkpoint in `state`, or else the given one.

        A loop that resumes without calling it raises `STATE_UNUSABLE`, unless it has passed `step` to `join`.

        Args:
            opt_state: Any pytree with the structure that `step` will get, such as `(optimizer.init(params), ema)`.
                Pass None if the loop has no such state, or restores it itself.
        """
        return self._opt_state.restore(opt_state)

    def step(self, params: Params, opt_state: Any = None, *, learning_rate: SupportsFloat | None = None) -> Params:
        """Takes the weights after an optimizer step, and returns those to go on with. Call it outside of `jax.jit`.

        Args:
            opt_state: The optimizer state after that step, which a `state` folder keeps for `restore`.
            learning_rate: The rate of that step. Pass it if it rises abruptly, or the steps may be discarded as bad.
        """
        with self._requesting():
            self._opt_state.after_step(opt_state)
        self.params, self._tree.rate = params, learning_rate
        self._step()
        return self.params

    def correct(self, gradients: Any) -> Any:
        """Adds the control variates, if the peers' data differs. Call it before the optimizer, outside of `jax.jit`."""
        leaves, structure = jax.tree.flatten(gradients)
        known = {each.key for each in self._weights.trainable}
        # Linen's gradients cover only one collection of its variables.
        keys = [key if key in known else f"params.{key}" for key in _keys_of(structure, "")]
        if known.isdisjoint(keys) or any(isinstance(each, jax.core.Tracer) for each in leaves):
            raise TypeError("gradients must have the structure of the params, and be passed outside of jax.jit")
        corrected = self._weights.variates.correct(dict(zip(keys, leaves)))
        return structure.unflatten(map(corrected.get, keys, leaves))


class _Tree:
    """Implements `Model`."""

    framework = "jax"
    sync_hint = "go on with swarm.params after join, and with the result of swarm.step(params)"

    def __init__(self, params: Any, is_linear: bool, frozen: Sequence[str], buffers: Sequence[str]) -> None:
        self.is_linear = is_linear
        self.rate: SupportsFloat | None = None
        self.trees: dict[str, Any] = {"": jax.tree.map(_on_device, params), _EMA: None}
        """By the prefix of their keys."""
        self._patterns: dict[Role, Sequence[str]] = {"frozen": frozen, "buffer": [*buffers, "batch_stats.*"]}
        self._statistics = _statistics_in(params)
        self._role_of = functools.cache(self._find_role)
        keys = self.arrays().keys()
        for option, patterns in {"frozen": frozen, "buffers": buffers}.items():
            for pattern in (each for each in patterns if not fnmatch.filter(keys, each)):
                problem = f"{pattern!r} matches no array; use * for any text in a name such as {next(iter(keys), '')}"
                raise MurmurationError("CONFIG_INVALID", f"{option}: {problem}")

    def arrays(self) -> dict[str, tuple[Any, Role]]:
        found: dict[str, tuple[Any, Role]] = {}
        for prefix, tree in self.trees.items():
            leaves, structure = jax.tree.flatten(tree)
            for key, leaf in zip(_keys_of(structure, prefix), map(_on_device, leaves)):
                if _is_shared(key, leaf, self._role_of(key)):
                    require_supported(key, leaf)
                    found[key] = leaf, self._role_of(key)
        return found

    def naming(self, key: str, shape: Shape) -> Naming:
        # Flax and Haiku keep the outputs last, and Equinox first.
        axis = {"kernel": len(shape) - 1, "w": len(shape) - 1, "weight": 0}.get(key.rpartition(".")[2])
        is_layer = len(shape) > 1 and "embed" not in key.lower()
        return Naming(key, tuple(range(len(shape))), axis if is_layer else None)

    def store(self, arrays: Mapping[str, Any]) -> None:
        for prefix, tree in self.trees.items():
            leaves, structure = jax.tree.flatten(tree)
            self.trees[prefix] = structure.unflatten(map(arrays.get, _keys_of(structure, prefix), leaves))

    def evaluating(self) -> contextlib.AbstractContextManager[tuple[Any, ...]]:
        return contextlib.nullcontext((self.trees[""],))

    def learning_rate(self) -> float | None:
        return None if self.rate is None else float(self.rate)

    def clear_momentum(self) -> None:
        """The optimizer's state is out of reach. The peer discards the steps that its momentum spoils."""

    def seed(self, seed: int) -> None:
        """JAX has no global generator."""

    def _find_role(self, key: str) -> Role:
        if key.startswith(_EMA):
            return "average"
        matches = (
            role
            for role, patterns in self._patterns.items()
            if any(fnmatch.fnmatchcase(key, each) for each in patterns)
        )
        return next(matches, "buffer" if key in self._statistics else "trainable")


def _on_device(leaf: Any) -> Any:
    """A checkpoint may have been loaded as NumPy arrays."""
    return jnp.asarray(leaf) if isinstance(leaf, np.ndarray) and jnp.issubdtype(leaf.dtype, jnp.inexact) else leaf


def _is_shared(key: str, leaf: Any, role: Role) -> bool:
    if isinstance(leaf, jax.Array) and jnp.issubdtype(leaf.dtype, jnp.complexfloating):
        raise MurmurationError("CONFIG_INVALID", f"model: {key} is complex; keep its two parts as real arrays")
    kinds = (jnp.floating, jnp.integer, jnp.bool_) if role == "buffer" else (jnp.floating,)
    return isinstance(leaf, jax.Array) and any(jnp.issubdtype(leaf.dtype, each) for each in kinds)


def _statistics_in(params: Any) -> set[str]:
    """Returns the keys of the `BatchStat` variables of NNX."""

    def is_statistic(node: Any) -> bool:
        return any(each.__name__ == "BatchStat" for each in type(node).__mro__)

    nodes = jax.tree_util.tree_leaves_with_path(params, is_statistic)
    return {".".join(map(_name_of, path)) for path, node in nodes if is_statistic(node)}


@functools.lru_cache(maxsize=8)
def _keys_of(structure: Any, prefix: str) -> list[str]:
    paths = jax.tree_util.tree_leaves_with_path(structure.unflatten(range(structure.num_leaves)))
    keys = [prefix + ".".join(map(_name_of, _without_box(path))) for path, _ in paths]
    if len(set(keys)) < len(keys):
        repeated = next(key for key in keys if keys.count(key) > 1)
        raise MurmurationError("CONFIG_INVALID", f"model: two arrays are named {repeated}; avoid dots in their keys")
    return keys


def _without_box(path: Sequence[Any]) -> Sequence[Any]:
    """Flax wraps an array in an object that holds it as `value`."""
    return path[:-1] if len(path) > 1 and path[-1] == jax.tree_util.GetAttrKey("value") else path


def _name_of(entry: Any) -> str:
    return str(next((getattr(entry, field) for field in ("key", "name", "idx") if hasattr(entry, field)), entry))
