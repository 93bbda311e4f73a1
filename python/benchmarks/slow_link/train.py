"""An ordinary training script that joins a swarm. The README's comparisons run it with each strategy.

python python/benchmarks/slow_link/train.py gpt TEXT --steps 400 --lr 0.008
"""

import argparse
import os
from pathlib import Path

import torch
from workloads import Worker, load

import murmuration

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("workload")
parser.add_argument("data", type=Path)
parser.add_argument("--steps", type=int, required=True)
parser.add_argument("--lr", type=float, required=True)
options = parser.parse_args()
torch.set_num_threads(1)
torch.set_flush_denormal(True)

seed = int(os.environ.get("MURMUR_SEED", "1"))
workload = load(options.workload, options.data, int(os.environ.get("MURMUR_PEERS", "1")))
worker = Worker(workload, options.lr, options.steps, seed)
# The validation does not use batch norm's running statistics.
swarm = murmuration.join(worker.model, worker.optimizers, broadcast_buffers=False)
batches = workload.batches(swarm.shard, seed)
for _ in range(options.steps):
    worker.backward(next(batches))
    worker.step()
swarm.finish()
if swarm.is_main:
    swarm.log(loss=worker.validation_loss())
