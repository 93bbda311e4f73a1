"""python inputs.py NAME

Writes an input of the benchmark `features`: table-ROWS.FORMAT, digits-COUNT.npz, photos-COUNT.FORMATs, MODEL.onnx or
MODEL.safetensors.
"""

import io
import sys
from pathlib import Path

import numpy as np
import pandas as pd
from models import MODELS, export_onnx
from PIL import Image
from safetensors.torch import save_model

random = np.random.default_rng(7)


def table(path: Path, rows: int) -> None:
    columns = {f"sensor_{index}": random.lognormal(size=rows).round(3) for index in range(9)}
    columns |= {f"count_{index}": random.poisson(10**index, rows) for index in range(1, 4)}
    columns |= {f"place_{index}": random.choice([f"town {n}" for n in range(4 * index)], rows) for index in range(1, 5)}
    frame = pd.DataFrame(columns)
    frame["label"] = np.where(frame.sensor_0 > frame.sensor_1, "churned", "stayed")
    frame.loc[random.random(rows) < 0.03, "sensor_2"] = np.nan
    match path.suffix:
        case ".csv":
            frame.to_csv(path, index=False)
        case ".parquet":
            frame.to_parquet(path)
        case ".jsonl":
            frame.to_json(path, orient="records", lines=True)
        case ".xlsx":
            frame.to_excel(path, index=False)


def digits(path: Path, count: int) -> None:
    np.savez(path, x=random.integers(256, size=(count, 28, 28), dtype=np.uint8), y=random.integers(10, size=count))


def photos(folder: Path, count: int) -> None:
    suffix = folder.suffix.removesuffix("s")
    files = []
    for _ in range(10):
        smooth = Image.fromarray(random.integers(30, 220, (20, 30, 3), np.uint8)).resize((640, 426), Image.BICUBIC)
        grainy = np.asarray(smooth) + random.normal(0, 4, (426, 640, 1))
        files.append(io.BytesIO())
        Image.fromarray(grainy.clip(0, 255).astype(np.uint8)).save(files[-1], Image.registered_extensions()[suffix])
    for index in range(count):
        (folder / f"kind{index % 5}").mkdir(parents=True, exist_ok=True)
        (folder / f"kind{index % 5}" / f"{index}{suffix}").write_bytes(files[index % 10].getvalue())


if __name__ == "__main__":
    path = Path(sys.argv[1])
    if path.suffix == ".onnx":
        export_onnx(MODELS[path.stem](), path.stem, str(path))
    elif path.suffix == ".safetensors":
        save_model(MODELS[path.stem](), path)
    else:
        kind, size = path.stem.split("-")
        {"table": table, "digits": digits, "photos": photos}[kind](path, int(size))
