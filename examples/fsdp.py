"""Trains a small transformer on a site of several ranks with FSDP2. Each site is one peer, whatever its size.

    export MURMUR_KEY=$(openssl rand -hex 32)     # the same on both sites
    MURMUR_PEERS=2 torchrun --standalone --nproc-per-node 4 examples/fsdp.py TEXT             # on site0
    MURMUR_JOIN=site0:4001 torchrun --standalone --nproc-per-node 2 examples/fsdp.py TEXT     # on site1

It uses GPUs if there are any. fsdp.sbatch starts a site on a Slurm cluster.
"""

import argparse
import os
from pathlib import Path

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

import murmuration

CONTEXT, BATCH = 64, 8


class Gpt(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.embedding = nn.Embedding(256, width)
        self.positions = nn.Embedding(CONTEXT, width)
        options = {"dim_feedforward": 4 * width, "dropout": 0.0, "batch_first": True, "norm_first": True}
        self.blocks = nn.ModuleList(nn.TransformerEncoderLayer(width, 4, **options) for _ in range(4))
        self.head = nn.Linear(width, 256)

    def forward(self, tokens: torch.Tensor) -> torch.Tensor:
        hidden = self.embedding(tokens[:, :-1]) + self.positions.weight
        mask = nn.Transformer.generate_square_subsequent_mask(CONTEXT, tokens.device)
        for block in self.blocks:
            hidden = block(hidden, mask, is_causal=True)
        return nn.functional.cross_entropy(self.head(hidden).flatten(0, 1), tokens[:, 1:].flatten())


def main(options: argparse.Namespace) -> None:
    device = torch.device("cuda", int(os.environ["LOCAL_RANK"])) if torch.cuda.is_available() else torch.device("cpu")
    dist.init_process_group("nccl" if device.type == "cuda" else "gloo")
    mesh = init_device_mesh(device.type, (dist.get_world_size(),))
    torch.manual_seed(0)
    model = Gpt(options.width)
    for module in [*model.blocks, model]:
        fully_shard(module, mesh=mesh)
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3)
    windows = torch.frombuffer(bytearray(options.text.read_bytes()), dtype=torch.uint8).unfold(0, CONTEXT + 1, 1)

    settings = {"max_steps": options.steps, "batch_size": BATCH * dist.get_world_size(), "seed": 1}
    with murmuration.join(model, optimizer, **settings) as swarm:
        while not swarm.done:
            loss = model(windows[torch.randint(len(windows), (BATCH,))].to(device, torch.long))
            loss.backward()
            optimizer.step()
            optimizer.zero_grad()
            if swarm.steps % 10 == 0:
                swarm.log(loss=loss)
    swarm.save(options.out)
    dist.destroy_process_group()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("text", type=Path, help="any text file")
    parser.add_argument("--width", type=int, default=512)
    parser.add_argument("--steps", type=int, default=1000)
    parser.add_argument("--out", default="model.mur")
    main(parser.parse_args())
