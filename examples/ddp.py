"""A usual DDP script, which two lines turn into a swarm. It trains a classifier on generated points.

torchrun --standalone --nproc-per-node 2 examples/ddp.py                                # on one machine
torchrun --nnodes 2 --node-rank N --master-addr node0 --nproc-per-node 1 examples/ddp.py  # on each of two
"""

import argparse
import os
import time

import torch
import torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

import murmuration

parser = argparse.ArgumentParser(description="Train a classifier with DDP, or as a swarm.")
parser.add_argument("--epochs", type=int, default=2)
parser.add_argument("--plain", action="store_true", help="keep the all-reduce of DDP, for comparison")
args = parser.parse_args()

has_gpu = torch.cuda.is_available()
device = torch.device("cuda", int(os.environ["LOCAL_RANK"])) if has_gpu else torch.device("cpu")
dist.init_process_group("nccl" if has_gpu else "gloo")

torch.manual_seed(0)
points = torch.randn(40_000, 8)
labels = ((points @ torch.randn(8, 64)).tanh() @ torch.randn(64, 10)).argmax(1)
train_set = TensorDataset(points[4000:], labels[4000:])
sampler = DistributedSampler(train_set)
loader = DataLoader(train_set, batch_size=256, sampler=sampler)

network = nn.Sequential(nn.Linear(8, 512), nn.GELU(), nn.Linear(512, 1024), nn.GELU(), nn.Linear(1024, 10))
model = nn.parallel.DistributedDataParallel(network.to(device))
optimizer = torch.optim.AdamW(model.parameters(), lr=0.002)
scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, args.epochs * len(loader))

began = time.monotonic()
if not args.plain:
    swarm = murmuration.join_ddp(model, optimizer)

for epoch in range(args.epochs):
    sampler.set_epoch(epoch)
    for inputs, targets in loader:
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(inputs.to(device)), targets.to(device)).backward()
        optimizer.step()
        scheduler.step()
    if epoch == args.epochs - 1 and not args.plain:
        swarm.finish()
    dist.barrier()
    if dist.get_rank() == 0:
        with torch.no_grad():
            loss = nn.functional.cross_entropy(network(points[:4000].to(device)), labels[:4000].to(device))
        print(f"epoch {epoch + 1}: validation loss {loss:.4f} after {time.monotonic() - began:.1f} s")
dist.destroy_process_group()
