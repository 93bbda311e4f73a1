"""Trains YOLO from scratch on generated images of colored boxes, with no download, and prints the score of `last.pt`.

python python/benchmarks/yolo_boxes.py FOLDER --alone
murmur exec --peers 2 -- python python/benchmarks/yolo_boxes.py FOLDER
"""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import random
from pathlib import Path
from typing import Any

from PIL import Image, ImageDraw

import murmuration.ultralytics

SIDE, BATCH = 64, 8
COLORS = ("red", "green", "blue")


def offline_model(settings_folder: Path, architecture: str) -> Any:
    settings_folder.mkdir(parents=True, exist_ok=True)
    os.environ.update(YOLO_OFFLINE="true", YOLO_AUTOINSTALL="false", YOLO_CONFIG_DIR=str(settings_folder))
    import ultralytics.data.utils

    ultralytics.settings.update(sync=False)
    ultralytics.data.utils.check_font = lambda *_: None
    return ultralytics.YOLO(architecture)


def write_dataset(folder: Path, images: int) -> Path:
    generator = random.Random(0)
    for part, count in {"train": images, "val": images // 4}.items():
        for kind in ("images", "labels"):
            (folder / kind / part).mkdir(parents=True, exist_ok=True)
        for index in range(count):
            image = Image.frombytes("L", (SIDE, SIDE), generator.randbytes(SIDE**2)).convert("RGB")
            label, width, height = (
                generator.randrange(len(COLORS)),
                generator.randint(16, 40),
                generator.randint(16, 40),
            )
            left, top = generator.randint(0, SIDE - width), generator.randint(0, SIDE - height)
            ImageDraw.Draw(image).rectangle((left, top, left + width - 1, top + height - 1), COLORS[label])
            image.save(folder / f"images/{part}/{index}.png")
            box = (each / SIDE for each in (left + width / 2, top + height / 2, width, height))
            (folder / f"labels/{part}/{index}.txt").write_text(" ".join(map(str, (label, *box))))
    description = {"path": str(folder), "train": "images/train", "val": "images/val", "names": COLORS}
    (folder / "boxes.yaml").write_text(json.dumps(description))
    return folder / "boxes.yaml"


def fit(model: Any, data: Path, project: Path, epochs: int, **settings: Any) -> None:
    small = {"imgsz": SIDE, "batch": BATCH, "nbs": BATCH, "workers": 0, "amp": False, "plots": False, "device": "cpu"}
    model.train(data=str(data), project=str(project), epochs=epochs, verbose=False, **{**small, **settings})


def saved_weights(path: Path) -> list[Any]:
    import ultralytics

    return [each.float().numpy() for each in ultralytics.YOLO(path).model.state_dict().values()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--alone", action="store_true")
    parser.add_argument("--model", default="yolov8n.yaml")
    parser.add_argument("--epochs", type=int, default=6)
    parser.add_argument("--lr", type=float, help="for AdamW; by default, Ultralytics chooses")
    parser.add_argument("--seed", type=int, default=0)
    args = parser.parse_args()
    folder = args.folder.resolve() / str(os.getpid())
    model, data = offline_model(folder, args.model), write_dataset(folder, 512)
    if not args.alone:
        murmuration.ultralytics.attach(model)
    optimizer = {} if args.lr is None else {"optimizer": "AdamW", "lr0": args.lr, "warmup_bias_lr": 0.0}
    fit(model, data, folder, args.epochs, val=False, seed=args.seed, **optimizer)
    digest = hashlib.sha256(b"".join(each.tobytes() for each in saved_weights(model.trainer.last))).hexdigest()
    print(json.dumps({"weights": digest[:16], "mAP50-95": model.trainer.metrics["metrics/mAP50-95(B)"]}))


if __name__ == "__main__":
    main()
