"""Trains one streamed transformer on three FSDP2 ranks, two ZeRO-3 ranks and a plain peer. It needs DeepSpeed.

    murmur exec --peers 3 -- python python/benchmarks/mixed_sites.py TEXT
    murmur exec --peers 3 -- python python/benchmarks/mixed_sites.py TEXT --plain

With `--plain`, three plain peers draw the same batches. Each peer prints one JSON line with the validation loss and a
hash of its final weights.
"""

import argparse
import hashlib
import json
import os
import tempfile
import time
from pathlib import Path

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

import murmuration

RANKS = (3, 2, 1)
CONTEXT, BATCH, WIDTH = 32, 2, 608


class Gpt(nn.Module):
    """Has 9.2 M parameters, so it is always streamed."""

    def __init__(self) -> None:
        super().__init__()
        self.embedding = nn.Embedding(256, WIDTH)
        self.positions = nn.Embedding(CONTEXT, WIDTH)
        options = {"dim_feedforward": 4 * WIDTH, "dropout": 0.0, "batch_first": True, "norm_first": True}
        self.blocks = nn.ModuleList(nn.TransformerEncoderLayer(WIDTH, 4, **options) for _ in range(2))
        self.norm = nn.LayerNorm(WIDTH)
        self.head = nn.Linear(WIDTH, 256)

    def forward(self, tokens: Tensor) -> Tensor:
        hidden = self.embedding(tokens[:, :-1]) + self.positions(torch.arange(CONTEXT))
        mask = nn.Transformer.generate_square_subsequent_mask(CONTEXT)
        for block in self.blocks:
            hidden = block(hidden, mask, is_causal=True)
        return nn.functional.cross_entropy(self.head(self.norm(hidden)).flatten(0, 1), tokens[:, 1:].flatten())


def with_zero(model: nn.Module, optimizer: torch.optim.Optimizer) -> nn.Module:
    os.environ.update(DS_ACCELERATOR="cpu", LOCAL_RANK=str(dist.get_rank()))
    import deepspeed

    # DeepSpeed would take minutes to compile its collectives for shared memory.
    deepspeed.ops.__compatible_ops__["deepspeed_shm_comm"] = False
    config = {"train_micro_batch_size_per_gpu": BATCH, "zero_optimization": {"stage": 3}, "gradient_clipping": 0}
    return deepspeed.initialize(model=model, optimizer=optimizer, config=config)[0]


def run_rank(rank: int, ranks: int, folder: Path, options: argparse.Namespace) -> None:
    shard = int(os.environ["MURMUR_SHARD"])
    torch.set_num_threads(1)
    torch.manual_seed(options.seed)
    model = Gpt()
    if ranks > 1:
        dist.init_process_group("gloo", init_method=(folder / "store").as_uri(), rank=rank, world_size=ranks)
    if ranks == 3:
        fully_shard(model, mesh=init_device_mesh("cpu", (ranks,)))
    optimizer = torch.optim.AdamW(model.parameters(), lr=3e-4, fused=True)
    trained = with_zero(model, optimizer) if ranks == 2 else model
    text = torch.frombuffer(bytearray(options.text.read_bytes()), dtype=torch.uint8).long()
    windows, validation = text[:-20_000].unfold(0, CONTEXT + 1, 1), text[-20_000:].unfold(0, CONTEXT + 1, 100)
    generator = torch.Generator().manual_seed(10 * options.seed + shard)
    with murmuration.join(trained, optimizer, batch_size=BATCH * RANKS[shard]) as swarm:
        began = time.monotonic()
        for step in range(options.steps):
            rows = torch.randint(len(windows), (BATCH * RANKS[shard],), generator=generator)
            loss = trained(windows[rows.chunk(ranks)[rank]])
            if ranks == 2:
                trained.backward(loss)
                trained.step()
            else:
                loss.backward()
                optimizer.step()
                optimizer.zero_grad()
            time.sleep(max(0, began + (step + 1) * options.step_seconds - time.monotonic()))
    swarm.save(folder / "model.mur")
    if rank == 0:
        murmuration.load(whole := Gpt(), folder / "model.mur")
        weights = nn.utils.parameters_to_vector(whole.parameters()).detach().numpy()
        with torch.no_grad():
            result = {"loss": whole(validation).item(), "weights": hashlib.sha256(weights).hexdigest()[:16]}
        print(json.dumps(result), flush=True)


def main(options: argparse.Namespace) -> None:
    ranks = 1 if options.plain else RANKS[int(os.environ["MURMUR_SHARD"])]
    with tempfile.TemporaryDirectory() as folder:
        if ranks == 1:
            run_rank(0, 1, Path(folder), options)
        else:
            torch.multiprocessing.spawn(run_rank, (ranks, Path(folder), options), ranks)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("text", type=Path)
    parser.add_argument("--plain", action="store_true")
    parser.add_argument("--steps", type=int, default=80)
    parser.add_argument("--step-seconds", type=float, default=1, help="the pace, which all peers must be able to keep")
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
