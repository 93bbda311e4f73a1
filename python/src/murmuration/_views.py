from __future__ import annotations

import math
from collections.abc import Iterator

from torch import Tensor


def views(tensor: Tensor, start: int, end: int) -> Iterator[Tensor]:
    """Yields views that cover the elements `start` to `end` in row-major order, whatever the memory format."""
    if tensor.is_contiguous():
        yield tensor.view(-1)[start:end]
        return
    row = math.prod(tensor.shape[1:])
    while start < end:
        index, inside = divmod(start, row)
        rows = (end - start) // row if inside == 0 else 0
        if rows > 0:
            yield tensor[index : index + rows]
            start += rows * row
        else:
            count = min(row - inside, end - start)
            yield from views(tensor[index], inside, inside + count)
            start += count
