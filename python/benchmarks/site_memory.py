"""Measures what streaming costs the ranks of a sharded site, in memory and in traffic between them. It needs Linux.

    murmur exec --peers 2 -- python python/benchmarks/site_memory.py 200e6

Shard 0 is a site of four ranks, and shard 1 a plain peer. A step adds noise to an eighth of the tensors, and sleeps.
Each rank prints one JSON line, in units of the largest partition that the site has synced.
"""

import argparse
import collections
import json
import os
import tempfile
import time
from pathlib import Path
from unittest import mock

import psutil
import torch
import torch.distributed as dist
from scale import peak_bytes
from torch import Tensor, nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

import murmuration
from murmuration._torch.group import Group
from murmuration._torch.model_tensor import local
from murmuration._torch.weights import TorchWeights

SHAPE = (1000, 1000)


def build(parameters: float, is_sharded: bool) -> nn.Module:
    with torch.device("meta"):
        model = nn.Sequential(*(nn.Linear(*SHAPE, bias=False) for _ in range(int(parameters / 1e6))))
    if is_sharded:
        fully_shard(model, mesh=init_device_mesh("cpu", (dist.get_world_size(),)))
    for parameter in model.to_empty(device="cpu").parameters():
        local(parameter).data.fill_(0.01)
    return model


def train(model: nn.Module, swarm: murmuration.Swarm, options: argparse.Namespace, noise: Tensor) -> None:
    for step in range(options.steps):
        for values in (local(each).data for each in list(model.parameters())[step % 8 :: 8]):
            shift = int(torch.randint(1000, ()))
            values.add_(noise[shift : shift + values.numel()].view(values.shape), alpha=2e-4)
        time.sleep(options.step_seconds)
        swarm.step()


def measure_rank(rank: int, store: str, options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    dist.init_process_group("gloo", init_method=store, rank=rank, world_size=options.ranks)
    model, noise = build(options.parameters, is_sharded=True), torch.randn(SHAPE[0] * SHAPE[1] + 1000)
    sent, partitions = collections.Counter[str](), [0]
    send, share, snapshot = Group.send, Group.share, TorchWeights.snapshot

    def counted_send(self: Group, values: Tensor, to: int) -> None:
        sent["dense"] += values.nbytes
        send(self, values, to)

    def counted_share(self: Group, values: Tensor) -> None:
        sent["entries"] += (self.size - 1) * values.nbytes * self.is_leader
        share(self, values)

    def counted_snapshot(self: TorchWeights, stage: int, partition: dict[str, int] | None) -> bool:
        partitions.append(0 if partition is None else 4 * (partition["high"] - partition["low"]))
        return snapshot(self, stage, partition)

    # This resets the peak.
    Path("/proc/self/clear_refs").write_text("5")
    before = psutil.Process().memory_info().rss
    with (
        murmuration.join(model, budget=options.mbits * 1e6 / 8) as swarm,
        mock.patch.multiple(Group, send=counted_send, share=counted_share),
        mock.patch.object(TorchWeights, "snapshot", counted_snapshot),
    ):
        train(model, swarm, options, noise)
    growth, by_rank = peak_bytes(os.getpid()) - before, Group().all_gather(sent)
    moved = {f"{kind}_per_synced": sum(each[kind] for each in by_rank) / sum(partitions) for kind in sent}
    result = {"rank": rank, "partition_bytes": max(partitions), "growth": growth / max(partitions), **moved}
    print(json.dumps(result), flush=True)


def main(options: argparse.Namespace) -> None:
    if os.environ["MURMUR_SHARD"] == "0":
        with tempfile.TemporaryDirectory() as folder:
            torch.multiprocessing.spawn(measure_rank, (Path(folder, "store").as_uri(), options), options.ranks)
        return
    torch.set_num_threads(1)
    model = build(options.parameters, is_sharded=False)
    with murmuration.join(model, budget=options.mbits * 1e6 / 8) as swarm:
        train(model, swarm, options, torch.randn(SHAPE[0] * SHAPE[1] + 1000))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parameters", type=float)
    parser.add_argument("--ranks", type=int, default=4)
    parser.add_argument("--steps", type=int, default=16)
    parser.add_argument("--step-seconds", type=float, default=1)
    parser.add_argument("--mbits", type=float, default=20, help="each peer's budget")
    main(parser.parse_args())
