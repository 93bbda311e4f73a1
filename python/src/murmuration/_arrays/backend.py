"""What the client needs from an array library, and from a model that is made of its arrays."""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any, Literal, Protocol

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.float32]
Indices = NDArray[np.int32]
Shape = tuple[int, ...]
Pending = Callable[[], Floats]
"""Waits for values that are on their way to the host. Any thread may call it."""

Role = Literal["trainable", "frozen", "buffer", "average", "local", "packed"]
"""A `packed` array is part of a quantized weight. It is saved, but means nothing to a peer with other codes."""


def block_at(start: Shape, shape: Shape) -> tuple[slice, ...]:
    return tuple(slice(low, low + side) for low, side in zip(start, shape))


class Backend(Protocol):
    """An operation returns the array to go on with. It may reuse the memory of one that `is_private` to the client."""

    name: str
    compiles: bool
    """Whether an operation takes long the first time that it meets a kind of array."""

    def to_host(self, array: Any) -> Floats: ...

    def from_host(self, values: Floats, like: Any) -> Any:
        """Returns an array with the type and the device of `like`."""

    def read(self, array: Any, start: Shape, shape: Shape) -> Pending:
        """Begins to copy a block."""

    def take(self, array: Any, indices: Indices) -> Pending:
        """Begins to copy entries, by their row-major indices."""

    def add(self, array: Any, start: Shape, values: Floats, is_private: bool) -> Any:
        """Adds to a block in float32, and rounds the sum."""

    def add_entries(self, array: Any, indices: Indices, values: Floats, is_private: bool) -> Any:
        """Adds values of the array's precision at distinct row-major indices."""

    def warm_up(self, array: Any, block: Shape) -> None:
        """Compiles the operations of a streamed sync, for blocks of this shape."""


@dataclass(frozen=True)
class Naming:
    """How other peers see an array."""

    name: str
    axes: Shape
    """The array's axes, in the order of the shared tensor."""
    output_axis: int | None = None
    """For the weights of a linear layer or a convolution, the array's axis of the outputs."""
    scale: float | None = None
    """For a factor of a LoRA layer, the number by which the layer multiplies its output."""
    statistic: Mapping[str, int | str] | None = None
    """For a mean or variance that the peers pool when they start, its `layer`, `moment` and `samples`."""


class LoopArrays(Protocol):
    """An optimizer's state or a moving average, for a checkpoint."""

    prefix: str
    """Begins the names of its arrays in the file."""

    def build(self) -> None:
        """Creates the arrays that the optimizer would create in its first step."""

    def arrays(self) -> dict[str, Any]:
        """Returns all but the learning rate, which comes from the script. The keys tell kinds of optimizers apart."""

    def store(self, arrays: Mapping[str, Any], later_steps: int) -> None:
        """`later_steps` lie between these arrays and the weights. They are negative if the weights are older."""


class Model(Protocol):
    framework: str
    """One of the `FRAMEWORKS` in protocols/status/messages.ts."""
    is_linear: bool
    """Whether the optimizer's steps are proportional to the gradient."""
    sync_hint: str
    """How to fix a loop that undoes the syncs."""

    def arrays(self) -> dict[str, tuple[Any, Role]]:
        """Returns the current floating-point arrays and integer buffers, by keys that do not change."""

    def naming(self, key: str, shape: Shape) -> Naming: ...

    def store(self, arrays: Mapping[str, Any]) -> None:
        """Replaces some of the arrays."""

    def evaluating(self) -> AbstractContextManager[tuple[Any, ...]]:
        """See `Evaluating`."""

    def learning_rate(self) -> float | None:
        """Returns None if it is not known."""

    def clear_momentum(self) -> None: ...

    def seed(self, seed: int) -> None:
        """Seeds the framework's global generators."""
