"""Warns early if the weights keep changing while no step is counted."""

import threading
from collections.abc import Callable

from .._core.logging import warn
from .._core.samples import spread
from .samples import sample
from .tracked_model import TrackedModel

INTERVAL_SECONDS = 0.5
# One slow step can span two checks, and an edit one.
SUSPICIOUS_CHANGES = 4


def watch_for_uncounted_steps(model: TrackedModel, steps: Callable[[], int], ended: threading.Event) -> None:
    """Starts a thread that watches until `ended` is set."""

    def watch() -> None:
        changes, last_steps, last_state = 0, steps(), _state_of(model)
        while changes < SUSPICIOUS_CHANGES:
            if ended.wait(INTERVAL_SECONDS):
                return
            state = _state_of(model)
            changes = changes + (state != last_state) if steps() == last_steps else 0
            last_steps, last_state = steps(), state
        warn(
            "the weights are changing, but no step is being counted, so this peer does not sync with the others; "
            "call swarm.step() after each update of the weights"
        )

    threading.Thread(target=watch, name="murmuration-steps", daemon=True).start()


def _state_of(model: TrackedModel) -> tuple[list[int], list[float]]:
    """Reads no values from a GPU, because a read from this thread would break the capture of a CUDA graph."""
    tensors = [each.tensor for each in model.trainable]
    on_host = spread([each.data for each in model.trainable if each.tensor.device.type == "cpu"])
    return [each._version for each in tensors], sample(on_host).nan_to_num().tolist() if on_host else []
