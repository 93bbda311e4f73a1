import math
from collections.abc import Iterator

import torch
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


def storage_of(tensor: Tensor) -> Tensor:
    """Returns the memory of a tensor as a vector. For a contiguous one, it has the elements in row-major order."""
    if tensor.is_contiguous():
        return tensor.view(-1)
    span = 1 + sum((side - 1) * stride for side, stride in zip(tensor.shape, tensor.stride(), strict=True))
    return tensor.as_strided((span,), (1,))


def storage_indices(tensor: Tensor, indices: Tensor) -> Tensor:
    """Converts row-major indices to those of `storage_of(tensor)`."""
    if tensor.is_contiguous():
        return indices
    result, rest = torch.zeros_like(indices), indices
    for side, stride in zip(reversed(tensor.shape), reversed(tensor.stride()), strict=True):
        result.add_(rest % side, alpha=stride)
        rest = rest.div(side, rounding_mode="floor")
    return result
