"""Summarizes a few rows of arrays, to compare them with those of the other peers, and of a resumed run."""

import itertools
import re
import zlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from .._core.data_record import Sketch
from .._core.projection import project

ROWS = 16
MAX_VALUES = 4096


def sketch_of_rows(arrays: Sequence[Any]) -> Sketch:
    """Only arrays, tables and lists have a field, because a data set may compute its samples at random."""
    fields = {f"array {number}": _field_of(array) for number, array in enumerate(arrays, 1)}
    return {"names": list(fields), "fields": list(fields.values())}


def _field_of(array: Any) -> list[int] | None:
    is_array = hasattr(array, "dtype") and hasattr(array, "tolist")
    if not (is_array or hasattr(array, "iloc") or type(array) in (list, tuple)):
        return None
    rows = (getattr(array, "iloc", array)[each * len(array) // ROWS] for each in range(ROWS))
    return project(np.nan_to_num(np.concatenate(list(map(_values_of, rows))), posinf=0, neginf=0))


def _values_of(row: Any) -> Any:
    try:
        return np.asarray(row.reshape(-1)[:MAX_VALUES].tolist(), np.float64)
    except (AttributeError, TypeError, ValueError):
        return np.fromiter(itertools.islice(_numbers_in(row), MAX_VALUES), np.float64)


def _numbers_in(value: Any) -> Iterator[float]:
    """An object of an unknown type has none."""
    value = value.tolist() if hasattr(value, "tolist") else value
    if isinstance(value, (int, float)):
        yield value
    elif isinstance(value, (str, bytes)):
        text = value.encode(errors="replace") if isinstance(value, str) else value
        # The folder of a file may have moved.
        yield zlib.crc32(re.split(rb"[/\\]", text)[-1]) / 2**31 - 1
    elif isinstance(value, (list, tuple)):
        for each in value:
            yield from _numbers_in(each)
    elif isinstance(value, Mapping):
        yield from _numbers_in([value[key] for key in sorted(value, key=str)])
