"""Reports what this rank computes, sends and waits for. The simulator decides how long that takes."""

import functools
import json
import os
from pathlib import Path
from typing import Any, SupportsFloat, TextIO

from .._core.arguments import score_batches

FOLDER_VARIABLE = "MURMUR_TRACES"


def is_simulated() -> bool:
    return FOLDER_VARIABLE in os.environ


def folder() -> Path:
    """All ranks share it, and no other user can read it."""
    return Path(os.environ[FOLDER_VARIABLE])


def place() -> tuple[int, int]:
    """Returns this rank and the number of ranks."""
    return int(os.environ["MURMUR_SHARD"]), int(os.environ["MURMUR_PEERS"])


def record(kind: str, **fields: Any) -> None:
    _file().write(f"{json.dumps({'type': kind, **fields})}\n")


def log(**values: SupportsFloat) -> None:
    """Records the scores of a `torch.distributed` script, as `Swarm.log` does.

    It has no effect outside of a simulation. Scores that follow the last step count as the scores of the final model.
    """
    if is_simulated():
        for scores in score_batches(values):
            record("log", values=scores)


@functools.cache
def _file() -> TextIO:
    return (folder() / f"{place()[0]}.jsonl").open("a", buffering=1, encoding="utf-8")
