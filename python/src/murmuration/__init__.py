"""Train one model on many machines with no server.

    swarm = murmuration.join(model, optimizer, loader=train_loader)
    ...  # your training loop
    swarm.finish()

That is for PyTorch. The modules `jax`, `mlx`, `mlx_lm`, `keras`, `transformers`, `lightning` and `ultralytics` serve
those frameworks.
"""

import importlib
import importlib.util
from typing import TYPE_CHECKING

from ._core.errors import MurmurationError
from ._core.evaluation import Scores
from ._core.membership import Summary
from ._core.scenario_seed import seed_from_environment as _seed_from_environment
from ._distributed.trace import log

__all__ = ["MurmurationError", "Scores", "Summary", "Swarm", "join", "join_ddp", "load", "log"]

_seed_from_environment()


if TYPE_CHECKING:
    from ._torch.ddp import join_ddp
    from ._torch.join import join
    from ._torch.model_file import load
    from ._torch.swarm import Swarm

    __version__: str
else:
    _MODULES = {
        "join": "._torch.join",
        "join_ddp": "._torch.ddp",
        "load": "._torch.model_file",
        "Swarm": "._torch.swarm",
    }

    _FRAMEWORKS = ("jax", "keras", "lightning", "mlx", "mlx_lm", "transformers", "ultralytics")

    def _installed_version() -> str:
        metadata = importlib.import_module("importlib.metadata")
        return next((each.version for each in metadata.distributions(name="murmuration-swarm")), "unknown")

    def __getattr__(name: str) -> object:
        """Imports a framework on first use, because the `murmur` command runs without any."""
        if name == "__version__":
            return _installed_version()
        if name in _FRAMEWORKS:
            return importlib.import_module(f".{name}", __name__)
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        if importlib.util.find_spec("torch") is None:
            raise ModuleNotFoundError(
                f"murmuration.{name} needs PyTorch; run pip install torch, or use murmuration.jax or murmuration.mlx",
                name="torch",
            )
        return getattr(importlib.import_module(_MODULES[name], __name__), name)

    def __dir__() -> list[str]:
        return __all__
