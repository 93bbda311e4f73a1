"""Train one PyTorch model on many machines with no server.

    swarm = murmuration.join(model, optimizer, loader=train_loader)
    ...  # your training loop
    swarm.finish()

For the Hugging Face `Trainer` and for Lightning, see `SwarmCallback` in `murmuration.transformers` and
`murmuration.lightning`.
"""

import importlib
import importlib.util
from typing import TYPE_CHECKING

from ._errors import MurmurationError

__all__ = ["MurmurationError", "Summary", "Swarm", "join", "load"]

if TYPE_CHECKING:
    from ._join import join
    from ._model_file import load
    from ._swarm import Summary, Swarm
else:
    _MODULES = {"join": "._join", "load": "._model_file", "Summary": "._swarm", "Swarm": "._swarm"}

    def __getattr__(name: str) -> object:
        """Imports PyTorch on first use, because the `murmur` command runs without it."""
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        if importlib.util.find_spec("torch") is None:
            raise ModuleNotFoundError(f"murmuration.{name} needs PyTorch; run pip install torch", name="torch")
        return getattr(importlib.import_module(_MODULES[name], __name__), name)

    def __dir__() -> list[str]:
        return __all__
