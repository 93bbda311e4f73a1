"""python calls.py FUNCTION ARGUMENT...

Prints the seconds that library calls take on one thread, as `benchmarks/features/timed-calls.ts` does.
"""

import json
import statistics
import sys
import time
import zlib
from collections.abc import Callable

import numpy as np
import onnxruntime
import torch
from models import MODELS
from safetensors.torch import load_file, save_file
from torch import nn

import murmuration

MIN_SECONDS = 1
MIN_CALLS = 3
TOKENS = 200


def median_seconds(call: Callable[[], object]) -> float:
    times, started = [], time.perf_counter()
    while time.perf_counter() - started < MIN_SECONDS or len(times) < MIN_CALLS:
        before = time.perf_counter()
        call()
        times.append(time.perf_counter() - before)
    return statistics.median(times)


def predict(path: str, *batches: str) -> dict[str, float]:
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    inputs = {batch: {"x": np.random.rand(int(batch), 1, 28, 28).astype(np.float32)} for batch in ("1", *batches)}
    seconds = {"load": median_seconds(lambda: onnxruntime.InferenceSession(path, options).run(None, inputs["1"]))}
    session = onnxruntime.InferenceSession(path, options)
    return seconds | {batch: median_seconds(lambda x=inputs[batch]: session.run(None, x)) for batch in batches}


def generate(name: str) -> dict[str, float]:
    model = MODELS[name]()
    return {"token": median_seconds(lambda: model.generate(TOKENS)) / TOKENS}


def weights_of(millions: str) -> nn.Module:
    """Like a trained model, the weights have a few zeros."""
    model = nn.ParameterList(torch.randn(1000, 1000) for _ in range(int(millions)))
    for weights in model:
        weights.data[:, 0] = 0
    return model


def files(millions: str) -> dict[str, float]:
    model = weights_of(millions)
    swarm = murmuration.join(model, listen="127.0.0.1:0")
    swarm.finish()
    return {
        "save": median_seconds(lambda: swarm.save("saved.mur")),
        "load": median_seconds(lambda: murmuration.load(model, "saved.mur")),
    }


def safetensors_files(millions: str) -> dict[str, float]:
    model, path = weights_of(millions), "saved.safetensors"

    def digest() -> None:
        with open(path, "rb") as file:
            crc = 0
            while chunk := file.read(2**18):
                crc = zlib.crc32(chunk, crc)

    return {
        "save": median_seconds(lambda: (save_file(model.state_dict(), path), digest())),
        "load": median_seconds(lambda: (digest(), model.load_state_dict(load_file(path)))),
    }


if __name__ == "__main__":
    torch.set_num_threads(1)
    print(json.dumps(globals()[sys.argv[1]](*sys.argv[2:])))
