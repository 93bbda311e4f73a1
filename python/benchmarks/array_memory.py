"""Measures the memory and the pauses that a swarm adds to a JAX or an MLX loop with large tensors.

    python python/benchmarks/array_memory.py mlx --tensors 10
    murmur exec --peers 2 -- python python/benchmarks/array_memory.py jax-rows

The loop changes its weights in place, so it has no spare copy that a sync could reuse. The growth is that of the
process's peak resident memory, from steps before `join` to steps after it. It needs Linux.
"""

import argparse
import json
import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import murmuration

COLUMNS = 8192
SYNCS = 8


class JaxLoop:
    def __init__(self, shape: tuple[int, int], tensors: int, placement: str) -> None:
        os.environ["JAX_NUM_CPU_DEVICES"] = "4"
        import jax

        spec = {"rows": jax.P("x"), "columns": jax.P(None, "x")}.get(placement)
        sharding = None if spec is None else jax.NamedSharding(jax.make_mesh((4,), ("x",)), spec)
        self._params = [jax.numpy.ones(shape, device=sharding) for _ in range(tensors)]
        self._shrink = jax.jit(lambda each: 0.9999 * each, donate_argnums=0)

    def step(self) -> None:
        self._params = [self._shrink(each).block_until_ready() for each in self._params]

    def join(self) -> Any:
        swarm = murmuration.jax.join(self._params)
        self._params = swarm.params
        return swarm

    def sync(self, swarm: Any) -> None:
        self._params = [each.block_until_ready() for each in swarm.step(self._params)]


class MlxLoop:
    def __init__(self, shape: tuple[int, int], tensors: int) -> None:
        import mlx.core as mx
        from mlx import nn, optimizers

        self._evaluate, self._model, self._optimizer = mx.eval, nn.Module(), optimizers.SGD(0.1)
        self._model.weights = [mx.array(mx.arange(shape[0] * shape[1]).reshape(shape) / 1e8) for _ in range(tensors)]

    def step(self) -> None:
        for index in range(len(self._model.weights)):
            self._model.weights[index] *= 0.9999
            self._evaluate(self._model.weights[index])

    def join(self) -> Any:
        return murmuration.mlx.join(self._model, self._optimizer)

    def sync(self, swarm: Any) -> None:
        swarm.step()


def peak_mebibytes(action: Callable[[], None]) -> float:
    Path("/proc/self/clear_refs").write_text("5")
    action()
    return int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024


def main(options: argparse.Namespace) -> None:
    shape = (options.mebibytes * 2**18 // COLUMNS, COLUMNS)
    framework, _, placement = options.loop.partition("-")
    loop = MlxLoop(shape, options.tensors) if framework == "mlx" else JaxLoop(shape, options.tensors, placement)
    loop.step()
    alone, swarm, pauses = peak_mebibytes(loop.step), loop.join(), []

    def train() -> None:
        while len(pauses) < SYNCS:
            loop.step()
            # The pause should not include a wait for the sidecar.
            for job in swarm._syncs.peer.stream._jobs:
                job.outcome.result()
            began, streamed = time.perf_counter(), swarm._syncs.streamed_entries
            loop.sync(swarm)
            if (entries := swarm._syncs.streamed_entries - streamed) > 0:
                pauses.append((time.perf_counter() - began, entries))

    growth = peak_mebibytes(train) - alone
    # The first sync compiles.
    seconds, entries = zip(*pauses[1:])
    partition = max(size for _, size in pauses) / 2**18
    result = {"growth_mib": growth, "partition_mib": partition, "ns_per_entry": 1e9 * sum(seconds) / sum(entries)}
    print(json.dumps(result), flush=True)
    swarm.leave()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("loop", choices=["mlx", "jax", "jax-rows", "jax-columns"])
    parser.add_argument("--tensors", type=int, default=1)
    parser.add_argument("--mebibytes", type=int, default=256, help="the size of each tensor")
    main(parser.parse_args())
