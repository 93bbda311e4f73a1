"""Takes a sample apart, however it is nested, and names its parts."""

import dataclasses
import itertools
import numbers
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

MAX_PARTS = 1024
MAX_DEPTH = 8


def named_parts(sample: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(sample, (tuple, list)) and not (isinstance(sample, list) and _is_flat(sample)):
        names = ("the inputs", "the labels") if len(sample) == 2 else (f"field {at}" for at in itertools.count())
        for name, each in zip(names, sample):
            yield from parts_of(each, name)
    else:
        yield from ((name or "the samples", part) for name, part in parts_of(sample, ""))


def parts_of(value: Any, name: str, depth: int = MAX_DEPTH) -> Iterator[tuple[str, Any]]:
    """Yields the leaves of a nested value. The items of a list have one name, because their number may vary."""
    if depth > 0 and isinstance(value, (tuple, list)) and not _is_flat(value):
        for each in value:
            yield from parts_of(each, name, depth - 1)
    elif depth > 0 and (items := _items_of(value)):
        for key in sorted(items, key=str):
            yield from parts_of(items[key], f"field {key!r}" + (name and f" of {name}"), depth - 1)
    else:
        yield name, value


def _items_of(value: Any) -> Mapping[Any, Any]:
    if isinstance(value, Mapping):
        return value
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name) for each in dataclasses.fields(value)}
    is_array = hasattr(value, "__array__") or hasattr(value, "__array_interface__")
    attributes = {} if is_array else getattr(value, "__dict__", {})
    return {key: each for key, each in attributes.items() if not key.startswith("_")}


def _is_flat(values: Sequence[Any]) -> bool:
    return all(isinstance(each, numbers.Number) for each in values)
