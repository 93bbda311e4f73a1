"""Implements docs/concepts/exchange.md for four equal peers, which run in lockstep in one process.

    python python/benchmarks/slow_link/plain_rule.py diffusion MNIST --bits 0.05 --rate 0.004 --steps 800 --seed 1

Prints one JSON line with the validation loss. Each tensor is one block, and an update's size counts as its entropy.
The only special cases are identical changes, non-IID shards under Adam without control variates, and finishing.
"""

import argparse
import json
import math
from pathlib import Path

import torch
from torch import Tensor
from workloads import Worker, load, trainable

PEERS, KNEE, DECAY, GAIN, LOOKAHEAD = 4, 3, 0.95, 1.3, 0.5
# The page leaves these open.
PASS_STEPS, CLOSING_PASSES = 16, 4


def lerp(a: float, b: float, t: float) -> float:
    return a + t * (b - a)


def ramp(x: float) -> float:
    return min(max(x - 1, 0), 1)


def energy(x: Tensor) -> float:
    """Is never zero, so that it can be a divisor."""
    return x.square().sum().item() + 1e-30


def align(x: Tensor, y: Tensor) -> float:
    return ((x * y).sum() / ((x * y).abs().sum() + 1e-30)).item()


def corr(x: Tensor, received: Tensor) -> float:
    if not received.any():
        return 0
    top = x.abs().mean() + x.abs().std() * math.sqrt(2 * math.log(len(x) / received.count_nonzero()))
    products = x * received
    scale = max(products.abs().sum(), top * received.abs().sum()) + 1e-30
    return max(0, ((products.sum().abs() - 2 * products.norm()) / scale).item())


def dominant_part(change: Tensor, knee: float) -> Tensor:
    count = min(max(round(math.sqrt(change.numel()) / 16), 16), 32, *change.shape)
    _, values, directions = torch.svd_lowrank(change, count, niter=1)
    damping = values**2 / (values**2 + knee * energy(change) / max(min(change.shape), 32))
    return (change @ directions * damping @ directions.T) * (change != 0)


def quantize(values: Tensor, bits: float) -> Tensor:
    """Bisects for the finest step whose entropy fits in `bits` per entry. Entries below one step become zero."""
    sizes = values.abs()
    coarse = 1.01 * sizes.max().item() + 1e-20
    fine = coarse / 2**10
    for _ in range(12):
        step = math.sqrt(fine * coarse)
        shares = (sizes / step).long().bincount() / len(sizes)
        entropy = torch.special.entr(shares).sum() / math.log(2) + 1 - shares[0]
        fine, coarse = (fine, step) if entropy <= bits else (step, coarse)
    floors = (sizes / coarse).floor() * coarse
    return torch.where(floors > 0, values.sign() * (floors + (sizes - floors)[floors > 0].mean()), 0)


class Block:
    """One peer's state for one tensor. `weights` and `shared` are flat views."""

    def __init__(self, weights: Tensor, shared: Tensor, rows: int, bits: float) -> None:
        self.weights, self.shared, self.rows, self.bits = weights, shared, rows, bits
        self.synced = weights.clone()
        self.residual, self.received = torch.zeros(2, len(weights))
        self.sample = torch.randperm(len(weights))[:4096]
        self.published, self.peak, self.correlation, self.lookahead = 0.0, 0.0, 0.0, 1.0

    def publish(self) -> Tensor:
        update = quantize(self.residual, self.bits)
        self.published = energy(update) / energy(self.residual)
        self.residual -= update
        self.shared += update
        return update

    def sync(self, conflict: float, oscillation: float) -> Tensor:
        change, is_edit = self.weights - self.synced - self.received, self.peak == 0
        p = max(self.published, 1 - math.exp(-self.bits))
        dominant, correlation = change, 1.0
        if self.rows > 1 and not is_edit:
            dominant = dominant_part(change.view(self.rows, -1), KNEE / (PEERS * p)).flatten()
            measured = corr((change - dominant)[self.sample], self.received[self.sample])
            correlation = self.correlation = max(0.8 * self.correlation, ramp(measured / 0.4))
        spike = 1 if is_edit else ramp(energy(change) / (3 * self.peak))
        self.peak = max(0.8 * self.peak, energy(change))
        similarity = max(spike, correlation)

        weight = 1 if is_edit else lerp(1, min(PEERS, 3), conflict)
        gain = lerp(1 / lerp(1 / GAIN, PEERS, similarity), 1, conflict)
        factor = min(gain, lerp(1, 1 / math.sqrt(p), conflict) / PEERS)
        target = lerp(LOOKAHEAD, PEERS / weight, similarity) * (1 - conflict)
        added = energy(change) / lerp(1, PEERS, correlation) ** 2
        self.lookahead = lerp(self.lookahead, target, added / (added + energy(self.residual)))
        self.residual *= lerp(DECAY, 1, similarity)
        self.residual += weight * (gain * (change - dominant) + factor * dominant)

        update = self.publish()
        self.weights.copy_(self.shared + self.lookahead * self.residual - 0.5 * oscillation * (1 - spike) * change)
        self.synced.copy_(self.weights)
        self.received.zero_()
        return update


class Peer:
    def __init__(self, worker: Worker, shared: Tensor, bits: float) -> None:
        tensors = trainable(worker.model)
        self.sizes = [each.numel() for each in tensors]
        scale = bits * len(shared) / sum(size ** (2 / 3) for size in self.sizes)
        self.blocks = [
            Block(weights, part, len(tensor) if tensor.dim() > 1 else 1, scale / len(part) ** (1 / 3))
            for tensor, weights, part in zip(
                tensors, *(x.split(self.sizes) for x in (worker.weights, shared)), strict=True
            )
        ]
        self.own, self.previous, self.history = torch.zeros(3, len(shared))
        self.measured, self.level = 0.0, 0.0

    def measure_conflict(self, moved: Tensor) -> None:
        """Ends a window in which the updates of all peers added up to `moved`."""
        persistence = align(self.own, self.history)
        opposition = -align(moved - self.own, self.history) + 4.5 * max(0, persistence - 0.8)
        self.measured = lerp(self.measured, min(persistence, opposition), 0.4)
        self.level = 0 if self.measured <= 0.2 else max(self.level, min(1, (self.measured - 0.2) / 0.3))
        self.history = 0.7 * self.history + self.previous
        self.previous, self.own = self.own, torch.zeros_like(self.own)


def main(options: argparse.Namespace) -> None:
    workload = load(options.workload, options.data, PEERS)
    sources = [workload.batches(shard, options.seed) for shard in range(PEERS)]
    workers = [Worker(workload, options.rate, options.steps, options.seed) for _ in range(PEERS)]
    shared, bits = workers[0].weights.clone(), options.bits / (PEERS - 1) * PASS_STEPS
    peers = [Peer(worker, shared, bits) for worker in workers]
    tail, conflict, oscillation = [], 0.0, 0.0
    for step in range(1, options.steps + 1):
        for worker, source in zip(workers, sources, strict=True):
            worker.train([source], 1)
        for rank, peer in enumerate(peers):
            for index, block in enumerate(peer.blocks):
                if (step + index + rank * PASS_STEPS // PEERS) % PASS_STEPS == 0:
                    update = block.sync(conflict, oscillation)
                    peer.own.split(peer.sizes)[index].add_(update)
                    for other in (each.blocks[index] for each in peers if each is not peer):
                        other.weights += update
                        other.received += update
        if step % PASS_STEPS == 0:
            moved = torch.stack([peer.own for peer in peers]).sum(0)
            for peer in peers:
                peer.measure_conflict(moved)
            conflict = sum(peer.level for peer in peers) / PEERS
            oscillation = conflict * ramp(bits / 0.3)
        if step > options.steps - 4 * PASS_STEPS:
            tail.append(shared.clone())

    blocks = [block for peer in peers for block in peer.blocks]
    for block in blocks:
        block.residual = (block.weights - block.shared) / PEERS
    for block in CLOSING_PASSES * blocks:
        block.publish()
    workers[0].weights.copy_(torch.stack(tail).mean(0) if oscillation else shared)
    print(json.dumps({"loss": workers[0].validation_loss(), "conflict": conflict}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("workload")
    parser.add_argument("data", type=Path)
    parser.add_argument("--bits", type=float, default=0.05, help="per parameter and step, summed over the receivers")
    parser.add_argument("--rate", type=float, default=2e-3, help="the learning rate")
    parser.add_argument("--steps", type=int, default=1500)
    parser.add_argument("--seed", type=int, default=1)
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    main(parser.parse_args())
