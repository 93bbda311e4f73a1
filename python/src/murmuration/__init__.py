"""Train one PyTorch model on many machines with no server.

    with murmuration.join(model, optimizer) as swarm:
        ...  # your training loop, on shard `swarm.shard` of `swarm.peers`

For the Hugging Face `Trainer`, see `murmuration.transformers.SwarmCallback`.
"""

from ._errors import MurmurationError
from ._swarm import Summary, Swarm, join

__all__ = ["MurmurationError", "Summary", "Swarm", "join"]
