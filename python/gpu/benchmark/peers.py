"""What the peers of a measurement share. `murmur exec` starts them in one folder, with the case as JSON."""

import json
import os
import sys
import time
from pathlib import Path
from types import SimpleNamespace

CASE = SimpleNamespace(**json.loads(sys.argv[1]))
SHARD, PEERS = int(os.environ.get("MURMUR_SHARD", 0)), CASE.peers
MAX_CORES = 8


def take_own_cores() -> int:
    """Confines this process, and so its sidecar, to its share of the machine. Returns the number of cores."""
    cores = sorted(os.sched_getaffinity(0))
    count = min(MAX_CORES, max(1, len(cores) // PEERS))
    first = SHARD * count % len(cores)
    os.sched_setaffinity(0, cores[first : first + count])
    return count


def all_gather(name: str, value: float = 0) -> list[float]:
    """Waits for all peers, and returns their values."""
    files = [Path(f"{CASE.name}-{name}-{shard}") for shard in range(PEERS)]
    draft = Path(f"draft-{os.getpid()}")
    draft.write_text(str(value))
    draft.rename(files[SHARD])
    while not all(each.exists() for each in files):
        time.sleep(0.005)
    return [float(each.read_text()) for each in files]


def budget_of(parameters: int, step_seconds: float) -> float:
    return float(CASE.bits) * parameters / 8 / step_seconds


def report(**figures: object) -> None:
    if SHARD == 0:
        Path(f"{CASE.name}.json").write_text(json.dumps(figures))
