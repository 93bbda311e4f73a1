"""Checkpoints the optimizer state that a JAX loop holds itself, as any pytree."""

from collections.abc import Callable, Mapping
from typing import Any, BinaryIO

import jax
import jax.numpy as jnp
import numpy as np
from numpy.typing import NDArray

from .._core.errors import MurmurationError
from .._core.state_file import StateFile
from .archive import STEPS, read_archive, write_archive

FILE = "opt_state.npz"
RESTORE = "opt_state = swarm.restore(opt_state) before the loop"
PASS = "swarm.step(params, opt_state)"


class OptState:
    def __init__(self, steps: Callable[[], int]) -> None:
        self._steps = steps
        self._tree: Any = None
        self._file: StateFile | None = None
        # What the folder holds and the loop has not taken yet.
        self._saved: dict[str, NDArray[Any]] = {}
        self._must_restore = self._must_pass = False

    def open(self, state: Mapping[str, Any], has_own_checkpoint: bool) -> StateFile:
        """Takes the `state` of the response to `join`."""
        self._file = StateFile(state, FILE, self._write, self._is_readable)
        self._saved = self._file.load(read_archive) or {}
        self._must_restore = state["isRestored"] and self._steps() > 0 and not has_own_checkpoint
        return self._file

    def restore[Tree](self, tree: Tree) -> Tree:
        """Returns `tree` itself if the saved state is that of another optimizer, or has diverged."""
        leaves, saved = _leaves_of(tree), self._saved
        self._must_pass = bool(leaves)
        shapes = {key: each.shape for key, each in saved.items() if key != STEPS}
        if saved and shapes != {key: np.shape(_data_of(each)) for key, each in leaves.items()}:
            return tree
        self._saved, self._must_restore = {}, False
        if not saved or any(each.ndim > 0 and not np.isfinite(each).all() for each in saved.values()):
            return tree

        def restored(path: Any, like: Any) -> Any:
            if (values := saved.get(jax.tree_util.keystr(path))) is None:
                return like
            # A schedule is evaluated at this count, and the weights may be from another step than the file.
            if jax.tree_util.keystr(path[-1:]) == ".count" and values.ndim == 0:
                values = np.array(int(values) * self._steps() // max(1, int(saved[STEPS])))
            return _placed(values, like)

        result: Tree = jax.tree_util.tree_map_with_path(restored, tree)
        return result

    def after_step(self, tree: Any) -> None:
        """Raises an error if the loop has gone on without its state, or keeps that from the next checkpoint."""
        if self._must_restore:
            assert self._file is not None
            if self._saved:
                problem = "holds an optimizer state that the loop has not restored"
                hint = f"call {RESTORE}, with the same optimizer; to start another one, delete {self._file.path}"
            else:
                problem = "holds a run whose optimizer state the loop has not restored"
                hint = f"call {RESTORE} and {PASS} in it, or swarm.restore(None) if you restore the state yourself"
            raise MurmurationError("STATE_UNUSABLE", f"{self._file.path.parent}: {problem}; {hint}")
        if self._must_pass and tree is None:
            raise MurmurationError("CONFIG_INVALID", f"opt_state: no checkpoint would have it; call {PASS}")
        self._saved, self._tree = {}, None if self._file is None else tree

    def _is_readable(self) -> bool:
        """A loop that ends in the middle of a step has donated its arrays."""
        leaves = _leaves_of(self._tree).values()
        return bool(leaves) and not any(isinstance(each, jax.Array) and each.is_deleted() for each in leaves)

    def _write(self, file: BinaryIO) -> None:
        leaves = _leaves_of(self._tree)
        write_archive(file, self._steps(), list(leaves), map(_to_host, leaves.values()))


def _leaves_of(tree: Any) -> dict[str, Any]:
    """Leaves out the settings in the state of `optax.inject_hyperparams`, which come from the script."""
    return {
        jax.tree_util.keystr(path): leaf
        for path, leaf in jax.tree_util.tree_leaves_with_path(tree)
        if isinstance(leaf, (jax.Array, np.ndarray, np.number, int, float))
        and jax.tree_util.GetAttrKey("hyperparams") not in path
    }


def _is_key(leaf: Any) -> bool:
    return isinstance(leaf, jax.Array) and jnp.issubdtype(leaf.dtype, jax.dtypes.prng_key)


def _data_of(leaf: Any) -> Any:
    return jax.random.key_data(leaf) if _is_key(leaf) else leaf


def _to_host(leaf: Any) -> NDArray[Any]:
    values = np.asarray(_data_of(leaf))
    # A file of NumPy cannot hold bfloat16.
    return values.astype(np.float32) if jnp.issubdtype(values.dtype, jnp.floating) and values.itemsize < 4 else values


def _placed(values: NDArray[Any], like: Any) -> Any:
    if not isinstance(like, jax.Array):
        return values.item() if isinstance(like, (int, float)) else values.astype(like.dtype)
    array = jax.random.wrap_key_data(values, impl=jax.random.key_impl(like)) if _is_key(like) else values
    return jax.device_put(
        array if _is_key(like) else array.astype(like.dtype), like.sharding if like.committed else None
    )
