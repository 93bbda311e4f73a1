"""Gives each peer random numbers of its own."""

import random
import sys


def own_seed(seed: int, shard: int, rank: int, step: int) -> int:
    """The step keeps a peer that restarts from drawing its first batches again."""
    return random.Random(f"{seed}/{shard}/{rank}/{step}").getrandbits(32)


def seed_python(seed: int) -> None:
    """Seeds the global generators of Python, and of NumPy if it is in use."""
    random.seed(seed)
    if numpy := sys.modules.get("numpy"):
        numpy.random.seed(seed)
