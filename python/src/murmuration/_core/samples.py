"""Chooses the few weights from which a client measures how a model moves."""

from collections.abc import Sequence

# About a thousand values show how a model has moved, and cost little next to a sync.
SAMPLED_TENSORS = 8
SAMPLED_VALUES = 128
# A bad batch reaches nearly all tensors, and each one costs two small kernels per step.
MEASURED_TENSORS = 4
# A step may change few entries of a tensor. A sample's neighbors share its cache line, so they are measured too.
RUN_VALUES = 16
MEASURED_VALUES = SAMPLED_VALUES * RUN_VALUES
# Weights that start at zero count as having this root mean square. peer/accumulator/guards/step-size.ts agrees.
MIN_WEIGHT_SCALE = 0.01
# Peers compare a tensor that is not trainable by this many values.
PROBE_VALUES = 8
_GOLDEN_RATIO = (5**0.5 - 1) / 2


def spread[T](items: Sequence[T], count: int = SAMPLED_TENSORS) -> Sequence[T]:
    """Returns a few of the tensors, from the first to the last."""
    return items[:: -(-len(items) // count) or 1]


def sample_positions(length: int) -> list[int]:
    """Returns `SAMPLED_VALUES` indices, which repeat in a short tensor."""
    # A fixed stride could stay in one column of a matrix.
    return [int(k * _GOLDEN_RATIO % 1 * length) for k in range(SAMPLED_VALUES)]


def measured_positions(length: int) -> list[int]:
    """Returns a run of `RUN_VALUES` indices from each of the `sample_positions`."""
    return [(first + k) % length for first in sample_positions(length) for k in range(RUN_VALUES)]


def probe_positions(length: int) -> list[int]:
    count = min(PROBE_VALUES, length)
    return [k * length // count for k in range(count)]
