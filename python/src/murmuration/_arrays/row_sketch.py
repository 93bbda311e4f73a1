"""Summarizes a few rows of arrays, so that a checkpoint is not resumed on other data of the same length."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from .._core.data_record import Sketch
from .._core.projection import project

ROWS = 16
MAX_VALUES = 4096


def sketch_of_rows(arrays: Sequence[Any]) -> Sketch:
    """Only arrays of numbers have a field, because a data set may compute its samples at random."""
    fields = {f"array {number}": _field_of(array) for number, array in enumerate(arrays, 1)}
    return {"names": list(fields), "fields": list(fields.values())}


def _field_of(array: Any) -> list[int] | None:
    if not (hasattr(array, "dtype") and hasattr(array, "tolist")):
        return None
    rows = (getattr(array, "iloc", array)[each * len(array) // ROWS] for each in range(ROWS))
    try:
        values = [np.asarray(row.reshape(-1)[:MAX_VALUES].tolist(), np.float64) for row in rows]
    except (AttributeError, TypeError, ValueError):
        return None
    return project(np.nan_to_num(np.concatenate(values), posinf=0, neginf=0))
