"""Records the scores and the size of a final model, which a script knows only after its peer has exited."""

import json
import time
from collections.abc import Mapping
from dataclasses import dataclass

from .logging import warn


@dataclass(frozen=True)
class ResultLog:
    file: str
    peer: str

    def append(self, values: Mapping[str, float], file_bytes: int | None = None) -> None:
        event = {"atMs": 1000 * time.time(), "peer": self.peer, "type": "result"}
        try:
            with open(self.file, "ab", buffering=0) as events:
                events.write(json.dumps({**event, "values": values, "fileBytes": file_bytes}).encode() + b"\n")
        except OSError as error:
            warn(f"cannot write {self.file} ({error.strerror}), so the report lacks this peer's final model")
