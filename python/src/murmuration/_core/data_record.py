"""Records in the state folder what data a loop has split, so that its checkpoint is not resumed on other data."""

import contextlib
import json
import weakref
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, BinaryIO, TypedDict

from .errors import MurmurationError
from .state_file import StateFile

FILE = "data.json"
VERSION = 1
# As between peers, in loop/sidecar/guards/data-check.ts.
TOLERANCE = 10

Sketch = Mapping[str, Any]
"""The `names` and `fields` of a `data` request."""


class _Entry(TypedDict):
    samples: int
    """Zero for a stream."""
    ranks: int
    """Each rank of a process group may hold only a part of the data."""
    fields: dict[str, tuple[str, list[int]]]
    """Each field that is not random, with a kind that only the file's format needs, and its projections."""


class DataRecord:
    """The first data of a process must be some data of the earlier ones, since a script may skip a completed phase."""

    def __init__(self, state: Mapping[str, Any], ranks: int, has_own_checkpoint: bool) -> None:
        """Takes the `state` of the response to `join`."""
        self.file = StateFile(state, FILE, self._write)
        self._ranks = ranks
        # A script with a checkpoint of its own also knows with which data to go on.
        self._is_checked = not has_own_checkpoint
        self._entries = self.file.load(_read) or []
        self._is_first = self._is_first_stream = True
        self._seen: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()

    def add(self, source: object, samples: int, sketch: Callable[[], Sketch | None]) -> None:
        """Raises `STATE_UNUSABLE` for other data. Only the first data is read. Of any other, it keeps the length."""
        if id(source) in self._seen:
            return
        with contextlib.suppress(TypeError):
            self._seen[id(source)] = source
        is_first, self._is_first = self._is_first, False
        entry = _Entry(samples=samples, ranks=self._ranks, fields=_fields_of(sketch()) if is_first else {})
        self._add(entry, is_first)

    def add_stream(self, sketch: Sketch) -> None:
        """Like `add`. A stream is known only once the loop has read it, so it is compared only with streams."""
        is_first, self._is_first_stream = self._is_first_stream, False
        self._add(_Entry(samples=0, ranks=self._ranks, fields=_fields_of(sketch)), is_first)

    def _add(self, entry: _Entry, is_first: bool) -> None:
        alike = [each for each in self._entries if (each["samples"] == 0) == (entry["samples"] == 0)]
        differences = [_difference(each, entry) for each in alike]
        if is_first and self._is_checked and differences and all(differences):
            problem = f"holds a run on other data ({differences[0]})"
            hint = (
                "restore that data, and seed any random split of it; use an empty state folder for a new run, or "
                f"delete {self.file.path} to continue this one on the new data"
            )
            raise MurmurationError("STATE_UNUSABLE", f"{self.file.path.parent}: {problem}; {hint}")
        if entry not in self._entries:
            self._entries.append(entry)

    def _write(self, file: BinaryIO) -> None:
        file.write(json.dumps({"version": VERSION, "data": self._entries}).encode())


def _read(path: Path) -> list[_Entry]:
    content = json.loads(path.read_bytes())
    if content["version"] != VERSION:
        raise ValueError(content["version"])
    return [
        _Entry(
            samples=each["samples"],
            ranks=each["ranks"],
            fields={name: (kind, values) for name, (kind, values) in each["fields"].items()},
        )
        for each in content["data"]
    ]


def _fields_of(sketch: Sketch | None) -> dict[str, tuple[str, list[int]]]:
    fields = () if sketch is None else zip(sketch["names"], sketch["fields"])
    return {name: ("fixed", values) for name, values in fields if values is not None}


def _difference(saved: _Entry, now: _Entry) -> str | None:
    """Fields with random augmentation are not compared."""
    if saved["ranks"] != now["ranks"]:
        return None
    if saved["samples"] != now["samples"]:
        return f"it had {saved['samples']:,} samples, and this data has {now['samples']:,}"
    names = [
        name
        for name, (_, values) in now["fields"].items()
        if name in saved["fields"] and any(abs(a - b) > TOLERANCE for a, b in zip(values, saved["fields"][name][1]))
    ]
    return f"the difference is in {' and in '.join(names)}" if names else None
