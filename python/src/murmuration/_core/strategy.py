"""A simulation can replace the sidecar by a rival, or by the script's own `torch.distributed` code."""

import os

from .errors import MurmurationError

STRATEGY_VARIABLE = "MURMUR_STRATEGY"


def has_rival() -> bool:
    return os.environ.get(STRATEGY_VARIABLE, "distributed") != "distributed"


def refuse_rival() -> None:
    """Call it where only the sidecar can serve."""
    if has_rival():
        problem = f"{os.environ[STRATEGY_VARIABLE]} runs only in a PyTorch loop that calls murmuration.join itself"
    elif STRATEGY_VARIABLE in os.environ:
        problem = "distributed is for a script that does not join a swarm"
    else:
        return
    raise MurmurationError("CONFIG_INVALID", f"strategy: {problem}; use adaptive")
