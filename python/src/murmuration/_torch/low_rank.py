"""Randomized subspace iteration that never reads a value on the host."""

import collections
from collections.abc import Sequence

import torch
from torch import Tensor

from .._core.control_variates import POWER_ITERATIONS

# A row that keeps less of its norm when it is orthogonalized is only rounding error.
TOLERANCE = 1e-5


def approximate(matrices: Sequence[Tensor], ranks: Sequence[int], noise: Tensor) -> Tensor:
    """Returns the concatenated factors of matrices on one device. `noise` has the largest rank and row length."""
    rights = [noise[:rank, : each.shape[1]] for each, rank in zip(matrices, ranks)]
    for _ in range(POWER_ITERATIONS):
        lefts = _orthonormal([(right @ each.float().T).float() for right, each in zip(rights, matrices)])
        rights = [(left @ each.float()).float() for left, each in zip(lefts, matrices)]
    return torch.cat([torch.cat(pair, 1).view(-1) for pair in zip(lefts, rights)])


def _orthonormal(matrices: Sequence[Tensor]) -> list[Tensor]:
    """Orthonormalizes the rows of each matrix. Those of one shape share their kernel launches."""
    groups = collections.defaultdict(list)
    for each in matrices:
        groups[each.shape].append(each)
    results = {shape: iter(_row_basis(torch.stack(group))) for shape, group in groups.items()}
    return [next(results[each.shape]) for each in matrices]


def _row_basis(batch: Tensor) -> Tensor:
    """Not every device has a QR decomposition. Gram-Schmidt is about as accurate if it projects twice."""
    if batch.is_cpu:
        basis: Tensor = torch.linalg.qr(batch.mT).Q.mT
        return basis
    floors = (TOLERANCE * torch.linalg.vector_norm(batch, dim=2, keepdim=True)).clamp_min_(1e-30)
    for index in range(batch.shape[1]):
        row, earlier = batch[:, index : index + 1], batch[:, :index]
        for _ in range(2 if index > 0 else 0):
            row.sub_(torch.bmm(torch.bmm(row, earlier.mT), earlier))
        row.div_(torch.maximum(torch.linalg.vector_norm(row, dim=2, keepdim=True), floors[:, index : index + 1]))
    return batch
