"""Lets the user rename and transpose arrays, so that they match the tensors of another framework."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from .._core.errors import MurmurationError
from .backend import Naming, Shape

Layout = Callable[[str, Shape], "str | tuple[str, Sequence[int]]"]
"""Maps a tensor's name and shape to its name in the swarm, or to that name and the axes of a `transpose`."""


def laid_out(naming: Naming, shape: Shape, layout: Layout | None) -> Naming:
    if layout is None:
        return naming
    result = layout(naming.name, tuple(shape[axis] for axis in naming.axes))
    own_order = list(range(len(shape)))
    name, order = result if isinstance(result, tuple) and len(result) == 2 else (result, own_order)
    if not isinstance(name, str) or not isinstance(order, Sequence) or sorted(order) != own_order:
        problem = f"returned {result!r} for {naming.name}, which has {len(shape)} axes"
        raise MurmurationError(
            "CONFIG_INVALID", f"layout: {problem}; return a name, or a name and an order of the axes"
        )
    return replace(naming, name=name, axes=tuple(naming.axes[index] for index in order))
