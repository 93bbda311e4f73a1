"""Applies a scenario's seed, so that a script without a seed of its own repeats too."""

import functools
import multiprocessing
import os
import random
import sys
from collections.abc import Callable

from .after_import import after_import

_SEEDERS: dict[str, Callable[..., object]] = {
    "numpy": lambda numpy, seed: numpy.random.seed(seed),
    "torch": lambda torch, seed: torch.manual_seed(seed),
    "mlx.core": lambda mlx, seed: mlx.random.seed(seed),
}


def seed_from_environment() -> None:
    """Seeds the global generators from `MURMUR_SEED`, differently on each peer, as those of unseeded processes are."""
    if not os.environ.get("MURMUR_SEED"):
        return
    place = [os.environ.get(name, "") for name in ("MURMUR_SEED", "MURMUR_SHARD", "RANK")]
    # Lightning sets no `RANK` for the processes that it starts.
    place += [f"{name}={os.environ[name]}" for name in ("NODE_RANK", "LOCAL_RANK") if os.environ.get(name, "0") != "0"]
    seed = random.Random("/".join([*place, multiprocessing.current_process().name])).getrandbits(32)
    seeded = _seeded_by_script()
    # The state of Python's generator does not show whether it was seeded. Scripts usually seed all of theirs at once.
    if not seeded:
        random.seed(seed)
    for name in (_SEEDERS.keys() & sys.modules.keys()) - seeded:
        _SEEDERS[name](sys.modules[name], seed)
    for name in _SEEDERS.keys() - sys.modules.keys():
        after_import(name, functools.partial(_SEEDERS[name], seed=seed))


def _seeded_by_script() -> set[str]:
    torch, numpy = sys.modules.get("torch"), sys.modules.get("numpy")
    checks = {
        # Without a seed, PyTorch draws one of 64 bits, and NumPy keeps the sequence that it has drawn.
        "torch": torch is not None and torch.initial_seed() < 2**32,
        "numpy": numpy is not None and numpy.random.mtrand._rand._bit_generator._seed_seq is None,
    }
    return {name for name, is_seeded in checks.items() if is_seeded}
