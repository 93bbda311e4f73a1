"""Describes the weight of a quantized MLX layer, so that peers can compare it in any precision."""

from typing import Any

import mlx.core as mx
import numpy as np

from .._core.samples import probe_positions
from .backend import Naming, Shape

# The floating-point modes clip the largest value of a group by up to a third of what they store.
MAX_FLOAT_ERROR = 0.35


def is_quantized(layer: Any) -> bool:
    return layer is not None and "weight" in layer and "scales" in layer and hasattr(layer, "bits")


def shape_of(layer: Any) -> Shape:
    """Returns the shape of the weight that the packed array stands for."""
    return (*layer.scales.shape[:-1], layer.scales.shape[-1] * layer.group_size)


def describe_quantized(layer: Any, naming: Naming) -> list[dict[str, Any]]:
    """Returns the weight, and for a closer comparison with peers that quantize alike, its scales."""
    own_shape, mode = shape_of(layer), getattr(layer, "mode", "affine")
    shape = [own_shape[axis] for axis in naming.axes]
    values, errors, scales = [], [], []
    for position in probe_positions(int(np.prod(shape))):
        *row, column = (int(each) for _, each in sorted(zip(naming.axes, np.unravel_index(position, shape))))
        index, offset = divmod(column, layer.group_size)
        parts = [layer[name][tuple(row)][None] for name in ("weight", "scales", "biases") if name in layer]
        settings = {} if mode == "affine" else {"mode": mode}
        decoded = mx.dequantize(*parts, group_size=layer.group_size, bits=layer.bits, **settings)
        group = np.array(decoded.astype(mx.float32)).reshape(-1, layer.group_size)[index]
        scale = abs(float(parts[1][0, index]))
        values.append(float(group[offset]))
        scales.append(scale)
        # Rounding costs half a level. Clipping, and the tuning of a quantized model, may cost as much again.
        errors.append(scale if mode == "affine" else MAX_FLOAT_ERROR * float(np.abs(group).max()))
    frozen = {"role": "frozen", "shape": shape, "precision": "float32"}
    # Rounding the weights before they are quantized can change a scale by a whole level, so the type must match too.
    scales_name = f"{naming.name} ({mode}, {layer.bits} bits, groups of {layer.group_size}, {layer.scales.dtype})"
    return [
        {**frozen, "name": naming.name, "probe": values, "tolerance": max(errors)},
        {**frozen, "name": scales_name, "shape": [len(scales)], "probe": scales, "tolerance": 0},
    ]
