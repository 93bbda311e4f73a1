"""Named arrays in an `.npz` file, whose first array lists the names of the others."""

import itertools
import zipfile
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np
from numpy.typing import NDArray

# The name of the step at which a file was written.
STEPS = "steps:"


def write_archive(file: BinaryIO, steps: int, names: Sequence[str], arrays: Iterable[NDArray[Any]]) -> None:
    """Takes one array at a time. `np.savez` would need an optimizer's whole state on the host at once."""
    first: list[NDArray[Any]] = [np.array([STEPS, *names], str), np.array(steps, np.int64)]
    with zipfile.ZipFile(file, "w") as archive:
        for index, each in enumerate(itertools.chain(first, arrays)):
            with archive.open(f"arr_{index}.npy", "w", force_zip64=True) as member:
                np.save(member, each)


def read_archive(path: Path) -> dict[str, NDArray[Any]]:
    with np.load(path, allow_pickle=False) as content:
        return {str(name): content[f"arr_{index}"] for index, name in enumerate(content["arr_0"], 1)}
