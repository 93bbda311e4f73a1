"""Train one PyTorch model on many machines with no server.

    swarm = murmuration.join(model, optimizer, loader=train_loader)
    ...  # your training loop
    swarm.finish()

For the Hugging Face `Trainer` and for Lightning, see `SwarmCallback` in `murmuration.transformers` and
`murmuration.lightning`.
"""

from ._errors import MurmurationError
from ._join import join
from ._model_file import load
from ._swarm import Summary, Swarm

__all__ = ["MurmurationError", "Summary", "Swarm", "join", "load"]
