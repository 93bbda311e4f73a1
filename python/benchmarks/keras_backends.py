"""Trains a small Keras CNN on CIFAR-10, with JAX on even shards and PyTorch on odd ones, and scores the saved model.

python python/benchmarks/keras_backends.py CIFAR --alone
murmur exec --peers 2 -- python python/benchmarks/keras_backends.py CIFAR
"""

import argparse
import hashlib
import json
import os
import tempfile
from pathlib import Path
from typing import Any

import numpy as np

os.environ["KERAS_BACKEND"] = ("jax", "torch")[int(os.environ.get("MURMUR_SHARD", 0)) % 2]

import keras
from keras import layers

from murmuration.keras import SwarmCallback

BATCH = 16


def read(*files: Path) -> tuple[Any, Any]:
    rows = np.concatenate([np.fromfile(each, np.uint8) for each in files]).reshape(-1, 1 + 3 * 32 * 32)
    images = rows[:, 1:].reshape(-1, 3, 32, 32).transpose(0, 2, 3, 1)
    return images.astype(np.float32) / 255, rows[:, 0].astype(np.int32)


def build() -> Any:
    stack = [keras.Input((32, 32, 3))]
    for filters in (32, 64, 128):
        stack += [layers.Conv2D(filters, 3, 2, "same"), layers.BatchNormalization(momentum=0.9), layers.ReLU()]
    return keras.Sequential([*stack, layers.Flatten(), layers.Dense(128, "relu"), layers.Dense(10)])


def main(options: argparse.Namespace) -> None:
    keras.utils.set_random_seed(options.seed)
    model, schedule = build(), keras.optimizers.schedules.CosineDecay(options.lr, options.steps)
    model.compile(keras.optimizers.Adam(schedule), keras.losses.SparseCategoricalCrossentropy(True), metrics=["acc"])
    with tempfile.TemporaryDirectory() as folder:
        saved = Path(folder, "last.keras")
        callbacks = [keras.callbacks.ModelCheckpoint(saved), *([] if options.alone else [SwarmCallback()])]
        train = read(*sorted(options.cifar.glob("data_batch_*.bin")))
        model.fit(*train, BATCH, steps_per_epoch=options.steps, verbose=0, callbacks=callbacks)
        model = keras.saving.load_model(saved)
    loss, accuracy = model.evaluate(*read(options.cifar / "test_batch.bin"), batch_size=200, verbose=0)
    digest = hashlib.sha256(b"".join(each.tobytes() for each in model.get_weights())).hexdigest()
    print(json.dumps({"backend": keras.backend.backend(), "loss": loss, "accuracy": accuracy, "weights": digest[:16]}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cifar", type=Path, help="the folder with the binary version")
    parser.add_argument("--alone", action="store_true")
    parser.add_argument("--steps", type=int, default=800)
    parser.add_argument("--lr", type=float, default=0.001)
    parser.add_argument("--seed", type=int, default=1)
    main(parser.parse_args())
