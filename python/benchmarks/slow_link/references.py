"""What the swarm is compared with. All peers run in one process, and wait for each other after every round."""

import math
from collections.abc import Callable, Iterator, Sequence

import torch
from torch import Tensor
from torch.nn import functional
from workloads import Worker

# SparseLoCo's authors use these values. DiLoCo's pseudo-gradients count as four bits, but are not quantized.
SPARSE_BLOCK = 4096
SPARSE_DECAY = 0.95
DILOCO_MOMENTUM = 0.9
DILOCO_BITS = 4

# Takes the changes of all peers in a round, and returns the change of the shared weights.
OuterStep = Callable[[Tensor], Tensor]


def synchronous(worker: Worker, sources: Sequence[Iterator[Tensor]], steps: int) -> None:
    """Takes the steps of DDP, or those of one peer alone if there is one source."""
    for _ in range(steps):
        worker.backward(*map(next, sources))
        worker.step()


def in_rounds(
    workers: Sequence[Worker], sources: Sequence[Iterator[Tensor]], steps: int, length: int, outer: OuterStep
) -> None:
    shared = workers[0].weights.clone()
    for done in range(0, steps, length):
        for worker, source in zip(workers, sources, strict=True):
            synchronous(worker, [source], min(length, steps - done))
        shared += outer(torch.stack([worker.weights - shared for worker in workers]))
        for worker in workers:
            worker.weights.copy_(shared)


def diloco(peers: int, bits: float, rate: float) -> tuple[int, OuterStep]:
    """Returns the round length that fits `bits` with a ring all-reduce, and Nesterov's step on the mean change."""
    momentum = torch.zeros(())

    def step(changes: Tensor) -> Tensor:
        nonlocal momentum
        mean = changes.mean(0)
        momentum = DILOCO_MOMENTUM * momentum + mean
        return rate * (mean + DILOCO_MOMENTUM * momentum)

    return math.ceil(DILOCO_BITS * 2 * (peers - 1) / peers / bits), step


def sparse_loco(peers: int, bits: float, rate: float, density: float = 1 / 32) -> tuple[int, OuterStep]:
    """Like `diloco`, for the two-bit top-k of a decaying residual. Its size counts as the entropy, without headers."""
    residuals = torch.zeros(())

    def step(changes: Tensor) -> Tensor:
        nonlocal residuals
        residuals = SPARSE_DECAY * residuals + changes
        updates = torch.stack([_top_k(each, density) for each in residuals])
        residuals -= updates
        return rate * updates.sum(0) / updates.count_nonzero(0).clamp(min=1)

    entropy = 2 * density - density * math.log2(density) - (1 - density) * math.log2(1 - density)
    return max(1, round((peers - 1) * entropy / bits)), step


def _top_k(values: Tensor, density: float) -> Tensor:
    blocks = functional.pad(values, (0, -len(values) % SPARSE_BLOCK)).view(-1, SPARSE_BLOCK)
    sizes, index = blocks.abs().topk(round(SPARSE_BLOCK * density))
    levels = torch.cat([half.mean(1, keepdim=True).expand_as(half) for half in sizes.chunk(2, 1)], 1)
    return torch.zeros_like(blocks).scatter(1, index, levels * blocks.gather(1, index).sign()).flatten()[: len(values)]


RIVALS = {"diloco": diloco, "sparseloco": sparse_loco}
