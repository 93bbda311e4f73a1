"""Trains workers through real sidecars on a simulated network and clock, which a Node.js process hosts.

A run gives the same result on a busy machine, and takes only the time of its steps. The two processes take turns: the
host names a peer whose weights it has put into a shared file, and this one replaces them with those after a step.
Gradient rows follow them in the file, and the reply lists their tensors and sizes.
"""

import json
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from workloads import Worker, trainable

from murmuration._torch.control_variates import ControlVariates
from murmuration._torch.gradient_rows import sample_gradients

HOST = Path(__file__).parents[3] / "dist/test/benchmarks/speed-up/simulated-swarm.js"


def train(
    workers: Sequence[Worker],
    sources: Sequence[Iterator[Tensor]],
    steps: int,
    bits: float | None,
    step_ms: float | None = None,
    replicas: Sequence[dict[str, Any]] | None = None,
) -> dict[str, Any]:
    """Leaves each peer's final model in its worker, and returns the host's summary.

    With the measured `step_ms`, the sidecars' work is charged to the loops, at the speed that it has on this machine.
    """
    first, variates = workers[0], [ControlVariates(trainable(each.model)) for each in workers]
    with tempfile.TemporaryDirectory() as folder:
        file, factors = str(Path(folder, "weights")), Path(folder, "factors")
        slots = torch.from_file(file, shared=True, size=(1 + len(workers)) * len(first.weights)).chunk(1 + len(workers))
        shared, gradients = slots[:2]
        shared.copy_(first.weights)
        layers = {each.weight for each in first.model.modules() if isinstance(each, (nn.Linear, nn.Conv2d))}
        run = {
            "file": file,
            "factors": str(factors),
            "shapes": [list(each.shape) for each in trainable(first.model)],
            "outputAxes": ["first" if each in layers else None for each in trainable(first.model)],
            "optimizer": "linear" if isinstance(first.optimizers[-1], torch.optim.SGD) else "adaptive",
            "peers": len(workers),
            "steps": steps,
            "bits": bits,
            "realStepMs": step_ms,
            "replicas": replicas,
        }
        pipe = subprocess.PIPE
        with subprocess.Popen(["node", HOST, json.dumps(run)], stdin=pipe, stdout=pipe, bufsize=1, text=True) as host:
            assert host.stdin is not None and host.stdout is not None
            for line in host.stdout:
                if line.startswith("{"):
                    for worker, weights in zip(workers, slots):
                        worker.weights.copy_(weights)
                    return dict(json.loads(line))
                shard, orders = json.loads(line)
                worker = workers[shard]
                worker.weights.copy_(shared)
                worker.backward(next(sources[shard]))
                variates[shard].correct(trainable(worker.model))
                worker.step()
                if "correction" in orders:
                    variates[shard].set_correction(orders["correction"], bytearray(factors.read_bytes()))
                if "announce" in orders:
                    factors.write_bytes(variates[shard].factorize(orders["announce"]))
                shared.copy_(worker.weights)
                samples = dict(sample_gradients(worker.optimizers, dict(enumerate(trainable(worker.model)))))
                if samples:
                    rows = torch.cat([each.flatten() for each in samples.values()])
                    gradients[: len(rows)] = rows
                host.stdin.write(json.dumps([[index, each.numel()] for index, each in samples.items()]) + "\n")
    raise RuntimeError(f"the simulation has failed; if {HOST} is missing, run npm run build")
