"""Seven PyTorch peers train an MLP on MNIST, while two of them attack. Prints the honest peers' test accuracy.

Usage: python python/benchmarks/untrusted.py MNIST [--attacks none flip scale] [--trusted] [--seed 1]
"""

from __future__ import annotations

import argparse
import multiprocessing
import time
from pathlib import Path
from typing import Any

import torch
from faults import Split, load
from torch import Tensor, nn

import murmuration

PEERS = 7
ATTACKERS = 2
STEPS = 1500
BATCH = 32
LEARNING_RATE = 1e-3
# The peers share a few cores. The pause stands for the time that a GPU would take.
PAUSE_SECONDS = 0.03
# The factor on an attacker's learning rate, the step at which it begins, and whether it reports false labels.
ATTACKS = {
    "none": (1, 0, False),
    "flip": (-1, 0, False),
    "scale": (-10, 0, False),
    "late": (-10, STEPS // 2, False),
    "labels": (1, 0, True),
}


def run_peer(
    shard: int, attack: str, port: int, args: argparse.Namespace, data: tuple[Split, Split], results: Any
) -> None:
    (inputs, labels), test = data
    is_attacker = shard >= PEERS - ATTACKERS and attack != "none"
    factor, first_step, lies = ATTACKS[attack if is_attacker else "none"]
    inputs, labels = inputs[shard::PEERS], (labels[shard::PEERS] + lies) % 10
    torch.manual_seed(args.seed)
    model = nn.Sequential(nn.Flatten(), nn.Linear(784, 64), nn.ReLU(), nn.Linear(64, 10))
    optimizer = torch.optim.Adam(model.parameters(), lr=LEARNING_RATE)

    def loss_on(batch: Tensor) -> Tensor:
        return nn.functional.cross_entropy(model(inputs[batch]), labels[batch])

    untrusted = None if args.trusted else (torch.randperm(len(labels)).split(BATCH)[:-1], loss_on)
    place: dict[str, Any] = {"listen": f"127.0.0.1:{port + shard}", "join": [f"127.0.0.1:{port}"] if shard else []}
    swarm = murmuration.join(model, optimizer, PEERS, shard=shard, seed=args.seed, untrusted=untrusted, **place)
    for step in range(STEPS):
        scale = factor if step >= first_step else 1
        optimizer.param_groups[0].update(lr=abs(scale) * LEARNING_RATE * (1 - step / STEPS), maximize=scale < 0)
        loss = loss_on(torch.randint(len(labels), (BATCH,)))
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        swarm.log(loss=loss)
        time.sleep(PAUSE_SECONDS)
    if is_attacker:
        swarm.leave()
        return
    summary = swarm.finish()
    accuracy = (model(test[0]).argmax(1) == test[1]).float().mean().item()
    results.put((accuracy, summary["fingerprint"], "PEER_EXPELLED" in summary["warnings"]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mnist", type=Path)
    parser.add_argument("--attacks", nargs="+", choices=ATTACKS, default=list(ATTACKS))
    parser.add_argument("--trusted", action="store_true", help="do not pass untrusted")
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    torch.set_num_threads(1)
    data = (load(args.mnist, "train"), load(args.mnist, "t10k"))
    context = multiprocessing.get_context("fork")
    for index, attack in enumerate(args.attacks):
        results = context.SimpleQueue()
        peers = [
            context.Process(target=run_peer, args=(shard, attack, 15_000 + 10 * index, args, data, results))
            for shard in range(PEERS)
        ]
        for peer in peers:
            peer.start()
        for peer in peers:
            peer.join()
        honest = []
        while not results.empty():
            honest.append(results.get())
        accuracies, fingerprints, expulsions = zip(*honest, strict=True)
        models = f"{len(honest)} honest peers with {len(set(fingerprints))} model"
        print(f"{attack}: {min(accuracies):.2%}, {models}, {sum(expulsions)} of them expelled a peer", flush=True)


if __name__ == "__main__":
    main()
