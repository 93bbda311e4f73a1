"""The regression task that all clients but Ultralytics learn, and what a test can vary in any client's loop."""

import os
import time
from dataclasses import dataclass

import numpy as np

from support import wait_until

SAMPLES, BATCH = 512, 16
WIDTHS = (8, 64, 32, 1)
LEARNING_RATE, MOMENTUM = 0.02, 0.5
EMA_DECAY = 0.9

INPUTS = np.random.default_rng(0).standard_normal((SAMPLES, WIDTHS[0]), np.float32)
TARGETS = INPUTS[:, :1] - INPUTS[:, 1:2]


@dataclass(frozen=True)
class Plan:
    name: str
    steps: int
    """The length of the run per peer. It is `max_steps` if that option is set."""
    folder: object
    pause: float = 0
    """Seconds to sleep after each step."""
    bad_step: int | None = None

    def scale(self, step):
        """Returns the factor for the loss of a step, counted from 0 in this process."""
        time.sleep(self.pause)
        if step == 2:
            # Otherwise, one peer could end the run while the other still compiles its step.
            (self.folder / f"{self.name}-{os.getpid()}.ready").touch()
            wait_until(lambda: len(list(self.folder.glob(f"{self.name}-*.ready"))) == 2)
        return 1e4 if step == self.bad_step else 1.0

    def learning_rate(self, progress):
        return LEARNING_RATE * (1 - 0.5 * progress / self.steps)


def epochs(share):
    """Yields the indices of batches from a share of `range(SAMPLES)`, without end."""
    while True:
        indices = np.array(list(share))
        yield from indices.reshape(-1, BATCH)


def site_batches(shard):
    """Sites differ in their inputs and their number of steps, and so in the statistics of a batch norm."""
    return INPUTS.reshape(-1, BATCH, WIDTHS[0])[: 8 + 8 * shard] + shard


def result(swarm, summary, *, first_step, seen, weights, ema, loss, learning_rate):
    """`seen` lists the samples in their order, and `loss` is the final one as a fraction of the initial one."""
    return {
        **summary,
        "first_step": first_step,
        "progress": swarm.progress,
        "first_share": {int(each) for each in seen[: SAMPLES // swarm.peers]},
        "weights": [np.asarray(each, np.float32) for each in weights],
        "ema": [np.asarray(each, np.float32) for each in ema],
        "loss": float(loss),
        "learning_rate": float(learning_rate),
    }
