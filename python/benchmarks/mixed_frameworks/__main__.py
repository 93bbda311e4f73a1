"""Trains one streamed transformer of 9.2 M parameters with a different framework on each peer.

    murmur exec --peers 3 -- python python/benchmarks/mixed_frameworks TEXT pytorch jax mlx
    murmur exec --peers 3 -- python python/benchmarks/mixed_frameworks TEXT pytorch pytorch pytorch

The first peer supplies the initial weights. Each prints one JSON line with the validation loss in its own framework,
and a hash of its final weights.
"""

import argparse
import hashlib
import importlib
import json
import os
import time
from pathlib import Path

import numpy as np
from settings import BATCH, CONTEXT

parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("text", type=Path)
parser.add_argument("frameworks", nargs="+", choices=["jax", "mlx", "pytorch"], help="one per shard")
parser.add_argument("--steps", type=int, default=120)
parser.add_argument("--step-seconds", type=float, default=0.8, help="the pace, which all peers must be able to keep")
parser.add_argument("--seed", type=int, default=1)
options = parser.parse_args()

shard = int(os.environ["MURMUR_SHARD"])
text = np.frombuffer(options.text.read_bytes(), np.uint8).astype(np.int32)
windows = np.lib.stride_tricks.sliding_window_view(text, CONTEXT + 1)
random = np.random.default_rng([options.seed, shard])
learner = importlib.import_module(f"in_{options.frameworks[shard]}").Learner(options.seed)
began = time.monotonic()
for step in range(options.steps):
    learner.step(windows[random.integers(len(windows) - 21_000, size=BATCH)])
    time.sleep(max(0, began + (step + 1) * options.step_seconds - time.monotonic()))
summary = learner.swarm.finish()
# The frameworks order and transpose their tensors differently.
values = np.sort(np.concatenate([np.asarray(each).reshape(-1) for each in learner.weights()]))
result = {"framework": options.frameworks[shard], "loss": learner.loss(windows[-20_000::100].copy())}
result |= {"weights": hashlib.sha256(values.data).hexdigest()[:16], "blocked_seconds": summary["blocked_seconds"]}
print(json.dumps(result))
