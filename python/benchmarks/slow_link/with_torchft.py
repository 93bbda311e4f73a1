"""Trains like train.py with four replicas of torchft's DiLoCo, so that our DiLoCo can be checked against it.

    python python/benchmarks/slow_link/with_torchft.py diffusion MNIST --steps 400 --lr 0.004 --seed 1

torchft listens on all interfaces, so run this in a network namespace of its own. Prints the validation loss.
"""

import argparse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import torch
import torch.distributed as dist
from torchft import Manager, ProcessGroupGloo
from torchft.coordination import LighthouseServer
from torchft.local_sgd import DiLoCo
from workloads import Worker, load

PEERS = 4
# The defaults of our DiLoCo.
LOCAL_STEPS, OUTER_LR, MOMENTUM = 50, 0.7, 0.9

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("workload")
parser.add_argument("data", type=Path)
parser.add_argument("--steps", type=int, required=True, help=f"a multiple of {LOCAL_STEPS}")
parser.add_argument("--lr", type=float, required=True)
parser.add_argument("--seed", type=int, default=1)
options = parser.parse_args()
torch.set_num_threads(1)

workload = load(options.workload, options.data, PEERS)
workers = [Worker(workload, options.lr, options.steps, options.seed) for _ in range(PEERS)]
lighthouse = LighthouseServer("[::]:0", min_replicas=PEERS)


def train(shard: int, worker: Worker) -> None:
    store = dist.TCPStore("localhost", 0, is_master=True, wait_for_workers=False)
    manager = Manager(
        ProcessGroupGloo(),
        load_state_dict=None,
        state_dict=None,
        min_replica_size=PEERS,
        use_async_quorum=False,
        rank=0,
        world_size=1,
        store_addr="localhost",
        store_port=store.port,
        lighthouse_addr=lighthouse.address(),
        replica_id=str(shard),
        hostname="localhost",
        init_sync=False,
    )
    outer = torch.optim.SGD(worker.model.parameters(), OUTER_LR, MOMENTUM, nesterov=True)
    batches = workload.batches(shard, options.seed)
    with DiLoCo(manager, [worker.model], worker.optimizers[0], outer, LOCAL_STEPS, pin_memory=False):
        for _ in range(options.steps):
            worker.backward(next(batches))
            worker.step()
    manager.shutdown(wait=False)


with ThreadPoolExecutor(PEERS) as threads:
    list(threads.map(train, range(PEERS), workers))
print(f"loss {workers[0].validation_loss():.5f}")
lighthouse.shutdown()
