"""Trains workers through real sidecars on a simulated network and clock, which a Node.js process hosts.

A run gives the same result on a busy machine, and takes only the time of its steps. The two processes take turns: the
host names a peer whose weights it has put into a shared file, and this one replaces them with those after a step.
"""

import json
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import torch
from torch import Tensor
from workloads import Worker

HOST = Path(__file__).parents[3] / "dist/test/benchmarks/speed-up/simulated-swarm.js"


def train(
    workers: Sequence[Worker], sources: Sequence[Iterator[Tensor]], steps: int, bits: float | None
) -> dict[str, Any]:
    """Leaves the final model in the first worker, and returns the host's summary."""
    first = workers[0]
    with tempfile.TemporaryDirectory() as folder:
        file = str(Path(folder, "weights"))
        shared = torch.from_file(file, shared=True, size=len(first.weights)).copy_(first.weights)
        run = {
            "file": file,
            "shapes": [list(each.shape) for each in first.model.parameters() if each.requires_grad],
            "optimizer": "linear" if isinstance(first.optimizers[-1], torch.optim.SGD) else "adaptive",
            "peers": len(workers),
            "steps": steps,
            "bits": bits,
        }
        pipe = subprocess.PIPE
        with subprocess.Popen(["node", HOST, json.dumps(run)], stdin=pipe, stdout=pipe, bufsize=1, text=True) as host:
            assert host.stdin is not None and host.stdout is not None
            for line in host.stdout:
                if line.startswith("{"):
                    first.weights.copy_(shared)
                    return dict(json.loads(line))
                worker = workers[int(line)]
                worker.weights.copy_(shared)
                worker.backward(next(sources[int(line)]))
                worker.step()
                shared.copy_(worker.weights)
                host.stdin.write("\n")
    raise RuntimeError(f"the simulation has failed; if {HOST} is missing, run npm run build")
