"""Describes a frozen weight that bitsandbytes holds in 4 or 8 bits, so that peers can compare it in any precision."""

import importlib
from typing import Any, cast

import torch
from torch import Tensor, nn

# NF4 and FP4 round a value by at most a sixth of the largest magnitude in its block. The rest covers nested scales.
MAX_RELATIVE_ERROR = 0.2
LARGEST_CODE = 127


def is_4bit(tensor: Tensor) -> bool:
    return getattr(tensor, "quant_state", None) is not None


def is_8bit(tensor: Tensor) -> bool:
    return tensor.dtype == torch.int8 and hasattr(tensor, "SCB")


def describe_8bit(weight: Any, layer: nn.Module, probe_values: int) -> dict[str, Any]:
    """Like `describe_4bit`. Each row has a scale, which the layer takes from its weight in the first forward pass."""
    scales = weight.SCB if weight.SCB is not None else cast(Any, layer).state.SCB
    positions = torch.tensor([k * weight.numel() // probe_values for k in range(probe_values)], device=weight.device)
    levels = scales.to(weight.device)[positions // weight.shape[-1]].float() / LARGEST_CODE
    values = weight.data.reshape(-1)[positions] * levels
    return {
        "shape": [*weight.shape],
        "precision": "float32",
        "probe": values.tolist(),
        "tolerance": float(levels.max()),
    }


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
