"""Runs two real peers with more than 2^31 trainable parameters, on a machine with 24 GB of memory and 55 GB of disk.

    murmur exec --peers 2 -- python python/benchmarks/many_slices.py FOLDER

The weights are bfloat16, in a mapped file. Only shard 0 changes any: those of its first and its last tensor, because a
sidecar needs only a third of its usual memory for the others. It also writes a checkpoint. Each peer prints one JSON
line.
"""

import argparse
import json
import os
import time
from pathlib import Path

import psutil
import torch
from scale import peak_bytes
from torch import nn

import murmuration

ENDS, MIDDLE = 2**16, 2**24


def main(options: argparse.Namespace) -> None:
    torch.set_num_threads(1)
    shard = int(os.environ["MURMUR_SHARD"])
    sizes = [ENDS, *[MIDDLE] * int(options.parameters / MIDDLE), ENDS]
    file = options.folder / f"weights-{shard}"
    vector = torch.from_file(str(file), shared=True, size=sum(sizes), dtype=torch.bfloat16)
    file.unlink()
    model = nn.ParameterDict({f"{index:04}": nn.Parameter(part) for index, part in enumerate(vector.split(sizes))})
    began = time.monotonic()
    with murmuration.join(model, state=options.folder / "state" if shard == 0 else None) as swarm:
        (sidecar,) = psutil.Process().children()
        for _ in range(options.steps):
            for end in [vector[:ENDS], vector[-ENDS:]] if shard == 0 else []:
                end[::64] += 0.05 * (1 - end[::64])
            time.sleep(options.step_seconds)
            swarm.step()
        streamed, peak = vector[-ENDS].item(), peak_bytes(sidecar.pid)
    result = {
        "parameters": len(vector),
        "seconds": time.monotonic() - began,
        "sidecar_bytes": peak,
        "position": len(vector) - ENDS,
        "before_finish": streamed,
        "final": vector[-ENDS].item(),
        "nonzero": sum(int(part.count_nonzero()) for part in vector.split(MIDDLE)),
        **swarm.finish(),
    }
    print(json.dumps(result))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, help="an empty folder")
    parser.add_argument("--parameters", type=float, default=2**31)
    parser.add_argument("--steps", type=int, default=200)
    parser.add_argument("--step-seconds", type=float, default=1)
    main(parser.parse_args())
