"""python rivals.py FUNCTION ARGUMENT...

Does the job of a `murmur` command with another tool. Each function imports only what it needs, and then calls `begin`.
"""

import json
import sys
import time
from pathlib import Path
from typing import Any

STARTED = time.perf_counter()
BATCH = 256
IMAGE_SIZE = (32, 32)


def begin() -> None:
    print(json.dumps({"importSeconds": time.perf_counter() - STARTED}))


def table(path: str) -> None:
    import pandas as pd

    begin()
    readers = {
        ".csv": pd.read_csv,
        ".parquet": pd.read_parquet,
        ".jsonl": lambda path: pd.read_json(path, lines=True, engine="pyarrow"),
        ".xlsx": lambda path: pd.read_excel(path, engine="calamine"),
    }
    frame = readers[Path(path).suffix](path)
    print(frame.select_dtypes("number").agg(["mean", "std"]))
    print([column.value_counts() for _, column in frame.select_dtypes(exclude="number").items()])


def arrays(path: str) -> None:
    import numpy as np

    begin()
    data = np.load(path)
    print(data["x"].mean(), np.bincount(data["y"]))


def photos(folder: str) -> None:
    from PIL import Image

    begin()
    for path in Path(folder).glob("*/*"):
        with Image.open(path) as image:
            image.draft("RGB", IMAGE_SIZE)
            image.convert("RGB").resize(IMAGE_SIZE, Image.BILINEAR, reducing_gap=2)


def train(name: str, steps: str) -> None:
    # The first optimizer would import this.
    import torch._dynamo
    from models import MODELS, optimizer_for, train_step

    begin()
    model = MODELS[name]()
    optimizer = optimizer_for(model)
    for _ in range(int(steps)):
        train_step(model, optimizer, name)
    torch.save(model.state_dict(), "trained.pt")


def probabilities(model: str, path: str) -> tuple[Any, Any]:
    import numpy as np
    import onnxruntime

    begin()
    session, data = onnxruntime.InferenceSession(model), np.load(path)
    images = data["x"][:, None]
    batches = (images[at : at + BATCH].astype(np.float32) / 255 for at in range(0, len(images), BATCH))
    weights = np.exp(np.concatenate([session.run(None, {"x": batch})[0] for batch in batches]))
    return weights / weights.sum(1, keepdims=True), data["y"]


def predict(model: str, path: str) -> None:
    rows, _ = probabilities(model, path)
    print("\n".join(",".join(f"{value:.6g}" for value in row) for row in rows.tolist()))


def evaluate(model: str, path: str) -> None:
    rows, labels = probabilities(model, path)
    print((rows.argmax(1) == labels).mean())


def sample(name: str, weights: str, length: str) -> None:
    from models import MODELS
    from safetensors.torch import load_model

    begin()
    model = MODELS[name]()
    load_model(model, weights)
    model.generate(int(length))


def inspect(path: str) -> None:
    import hashlib

    import numpy as np
    from safetensors.numpy import load

    begin()
    content = Path(path).read_bytes()
    print(hashlib.sha256(content).hexdigest(), [np.count_nonzero(tensor) for tensor in load(content).values()])


def convert(path: str) -> None:
    import hashlib

    from safetensors.numpy import load, save_file

    begin()
    content = Path(path).read_bytes()
    print(hashlib.sha256(content).hexdigest())
    save_file(load(content), "converted.safetensors")


def export(name: str, weights: str) -> None:
    from models import MODELS, export_onnx
    from safetensors.torch import load_model

    begin()
    model = MODELS[name]()
    load_model(model, weights)
    export_onnx(model, name, "rival.onnx")


def report(path: str) -> None:
    from collections import defaultdict

    from matplotlib.figure import Figure

    begin()
    curves = defaultdict(list)
    with open(path) as lines:
        for event in map(json.loads, lines):
            if event["type"] == "progress":
                curves[event["peer"]].append(event)
    figure = Figure()
    for axes, field in zip(figure.subplots(3), ["samplesPerSecond", "bytesSent", "members"]):
        for events in curves.values():
            axes.plot([event["atMs"] for event in events], [event["progress"][field] for event in events])
    figure.savefig("report.svg")


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
