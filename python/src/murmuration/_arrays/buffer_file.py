"""Checkpoints the arrays that change without being trained, such as the statistics of batch norm."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np

from .._core.state_file import StateFile
from .backend import Floats
from .weights import ArrayWeights

FILE = "buffers.npz"


def restore_buffers(state: Mapping[str, Any], weights: ArrayWeights) -> StateFile:
    """Takes the `state` of the response to `join`, and returns the file to save to."""

    def write(file: BinaryIO) -> None:
        buffers = weights.changed_buffers()
        np.savez(file, np.array(list(buffers), str), *buffers.values())

    file = StateFile(state, FILE, write)
    weights.restore_buffers(file.load(_read) or {})
    return file


def _read(path: Path) -> dict[str, Floats]:
    with np.load(path, allow_pickle=False) as content:
        return {str(name): content[f"arr_{index}"] for index, name in enumerate(content["arr_0"], 1)}
