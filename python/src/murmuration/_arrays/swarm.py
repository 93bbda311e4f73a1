"""What the handles for JAX, MLX and Keras have in common."""

import contextlib
import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Sized
from typing import Any

from .._core.arguments import options_of, require_known
from .._core.data_record import Sketch
from .._core.interrupts import deferred_interrupt
from .._core.loss_probe import LossProbe
from .._core.membership import Membership
from .._core.seeds import own_seed, seed_python
from .._core.share import Splitter, sample_count
from . import model_file
from .backend import Backend, LoopArrays, Model
from .buffer_file import BufferFile
from .layout import Layout
from .row_sketch import sketch_of_rows
from .split import split
from .weights import ArrayWeights

# As in protocols/status/messages.ts.
MAX_DATA_FIELDS = 6


class SingleProcess:
    """Implements `Site`."""

    is_distributed = False
    is_leader = True

    def lead[T](self, action: Callable[[], T]) -> T:
        return action()

    def keep_waiting(self) -> None:
        pass


class ArraySwarm(Membership):
    """A training loop's membership in a swarm. Leaving its `with` block calls `finish`, or `leave` on an exception."""

    _has_compared_data = False

    def __init__(
        self,
        backend: Backend,
        model: Model,
        layout: Layout | None,
        given: Mapping[str, Any],
        held: Iterable[object] = (),
        quantized: Sequence[dict[str, Any]] = (),
        saved: Sequence[LoopArrays] = (),
    ) -> None:
        """An earlier peer of this process leaves if it has any of the objects in `held`."""
        require_known(given)
        given = dict(given)
        has_buffers, untrusted = bool(given.pop("broadcast_buffers", True)), given.pop("untrusted", None)
        options = {**options_of(**given), "untrusted": untrusted is not None}
        seed = options.pop("seed", None)
        self._backend, self._model, self._layout = backend, model, layout
        self._weights = ArrayWeights(backend, model, layout, has_buffers, quantized)
        probe = None if untrusted is None else LossProbe(untrusted, self._evaluating)
        super().__init__(self._weights, SingleProcess(), probe, options)
        self._join(held, options, has_buffers)
        if self._state is not None:
            with self._requesting():
                buffers = BufferFile(self._state, backend, self._weights, saved, lambda: self.steps)
                self._state_files.append(buffers.file)
                self._open_data_record(self._state, options)
        self._correction_hint = "add gradients = swarm.correct(gradients) before the optimizer's update"
        self._splitter = Splitter(split, *self._share, self._syncs.data)
        if seed is not None:
            self._samples_at_random = True
            seed = own_seed(seed, self.shard, 0, self.steps)
            seed_python(seed)
            model.seed(seed)

    def split(self, data: Any, *more: Any, seed: int = 0) -> Any:
        """Returns this peer's share of data that all peers have. Each iteration over it is an epoch, with a new share.

        Args:
            data: An array, a sequence or a dataset, which are shuffled, or any other iterable. The shares of arrays of
                one length always match, so only a `zip` of all of them, or `set_epoch`, begins their next epoch.
            *more: Arrays of the same length. `x, y = swarm.split(x, y)` returns one fixed share of each, in its type.
            seed: The seed of the shuffle, which must be the same on all peers.
        """
        self._shares_data = True
        share = self._splitter.split(data, more, seed)
        arrays = [data, *more] if isinstance(share, tuple) else [data]
        self._record_data(data, sample_count(data), lambda: sketch_of_rows(arrays))
        if isinstance(data, Sized) and hasattr(data, "__getitem__"):
            self._compare_data(len(data), lambda: sketch_of_rows(arrays))
        return share

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes the model to a `.mur` file without loss, for `load`. After `finish`, a compressed replica is small."""
        tensors = model_file.tensors_of(self._backend, self._model, self._layout)
        model_file.save(tensors, path, self._summary["fingerprint"] if self._summary else "", self._grids)
        self._after_saving(path)

    def _compare_data(self, samples: int, sketch: Callable[[], Sketch]) -> None:
        """Lets the peers check that the first data that they split is the same."""
        peer = self._syncs.peer
        if self._has_compared_data or samples == 0 or self.peers == 1 or peer is None or self._ended.is_set():
            return
        self._has_compared_data = True
        # The labels come last.
        fields = {key: values[-MAX_DATA_FIELDS:] for key, values in sketch().items()}
        with deferred_interrupt(), self._requesting():
            peer.stream.post("data", framework=self._model.framework, samples=samples, **fields)

    def _step(self, steps: int = 1) -> None:
        with self._requesting():
            self._weights.after_step()
        self._count(steps)

    @contextlib.contextmanager
    def _evaluating(self) -> Iterator[tuple[Any, ...]]:
        self._weights.store()
        with self._model.evaluating() as arguments:
            yield arguments
