"""Measures the peak memory of the two sidecars of a swarm through `finish`, without a pool and then with one.

python pool_memory.py [THREADS] [MILLIONS_OF_PARAMETERS]
"""

from __future__ import annotations

import multiprocessing
import os
import re
import socket
import sys
import threading
import time
from pathlib import Path

STEPS = 60
WIDTH = 1024


def train(shard: int, threads: int, layers: int, port: int) -> None:
    os.environ["MURMUR_THREADS"] = str(threads)
    import psutil
    import torch

    import murmuration

    torch.set_num_threads(1)
    torch.manual_seed(shard)
    model = torch.nn.ModuleList(torch.nn.Linear(WIDTH, WIDTH) for _ in range(layers))
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-4, fused=True)
    first = f"127.0.0.1:{port}"
    place = {"listen": first} if shard == 0 else {"listen": "127.0.0.1:0", "join": first}
    swarm = murmuration.join(model, optimizer, peers=2, shard=shard, **place)
    (sidecar,) = psutil.Process().children()
    peaks = [0]
    threading.Thread(target=watch, args=(sidecar.pid, peaks), daemon=True).start()
    for _ in range(STEPS):
        optimizer.zero_grad()
        inputs = torch.randn(8, WIDTH)
        sum((layer(inputs) - inputs).square().mean() for layer in model).backward()
        optimizer.step()
    training = peaks[-1]
    fingerprint = swarm.finish()["fingerprint"]
    memory = f"{training / 1e6:.0f} MB in training, {peaks[-1] / 1e6:.0f} MB in all"
    print(f"{threads} threads, shard {shard}: {memory}, model {fingerprint}")


def watch(pid: int, peaks: list[int]) -> None:
    status = Path(f"/proc/{pid}/status")
    while status.exists() and (found := re.search(r"VmHWM:\s+(\d+)", status.read_text())):
        peaks.append(1024 * int(found[1]))
        time.sleep(0.05)


def run_swarm(threads: int, layers: int) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    peers = [multiprocessing.Process(target=train, args=(shard, threads, layers, port)) for shard in range(2)]
    for peer in peers:
        peer.start()
    for peer in peers:
        peer.join()


if __name__ == "__main__":
    pool, millions = [int(each) for each in sys.argv[1:]] + [8, 21][len(sys.argv) - 1 :]
    for size in (0, pool):
        run_swarm(size, round(millions * 1e6 / WIDTH**2))
