"""Applies a scenario's seed, so that a script without a seed of its own repeats too."""

import importlib.abc
import multiprocessing
import os
import random
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

_SEEDERS: dict[str, Callable[[Any, int], object]] = {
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
    sys.meta_path.insert(0, _SeedOnImport(seed))


def _seeded_by_script() -> set[str]:
    torch, numpy = sys.modules.get("torch"), sys.modules.get("numpy")
    checks = {
        # Without a seed, PyTorch draws one of 64 bits, and NumPy keeps the sequence that it has drawn.
        "torch": torch is not None and torch.initial_seed() < 2**32,
        "numpy": numpy is not None and numpy.random.mtrand._rand._bit_generator._seed_seq is None,
    }
    return {name for name, is_seeded in checks.items() if is_seeded}


class _SeedOnImport(importlib.abc.MetaPathFinder):
    """Seeds the libraries that a script imports after this package."""

    def __init__(self, seed: int) -> None:
        self._seed = seed

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in _SEEDERS:
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        spec = next(filter(None, (each.find_spec(name, path, target) for each in others)), None)
        if spec is None or spec.loader is None:
            return spec
        execute = spec.loader.exec_module

        def execute_and_seed(module: ModuleType) -> None:
            execute(module)
            if module.__name__ == name:
                _SEEDERS[name](module, self._seed)

        spec.loader.exec_module = execute_and_seed  # type: ignore[method-assign]
        return spec
