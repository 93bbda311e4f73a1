"""Describes a frozen weight that bitsandbytes holds in 4 bits, so that peers can compare it in any precision."""

import importlib
from typing import Any

from torch import Tensor

# NF4 and FP4 round a value by at most a sixth of the largest magnitude in its block. The rest covers nested scales.
MAX_RELATIVE_ERROR = 0.2


def is_4bit(tensor: Tensor) -> bool:
    return getattr(tensor, "quant_state", None) is not None


def describe_4bit(weight: Any, probe_values: int) -> dict[str, Any]:
    """Returns the shape, the probe and the tolerance of the weight that the packed tensor stands for."""
    state = weight.quant_state
    values = importlib.import_module("bitsandbytes.functional").dequantize_4bit(weight.data, state).reshape(-1).float()
    positions = [k * len(values) // probe_values for k in range(probe_values)]
    starts = [position - position % state.blocksize for position in positions]
    largest = max(float(values[start : start + state.blocksize].abs().max()) for start in starts)
    return {
        "shape": [*state.shape],
        "precision": "float32",
        "probe": values[positions].tolist(),
        "tolerance": MAX_RELATIVE_ERROR * largest,
    }
