"""One tensor of a model, which may be a rank's shard of it."""

import math
from dataclasses import dataclass
from typing import Any, Literal, cast

import torch
from torch import Tensor, nn

from .._core.samples import PROBE_VALUES, probe_positions
from .quantized_base import describe_4bit, describe_8bit, is_4bit, is_8bit
from .samples import checksum
from .sharding.boxes import Box

PRECISIONS = {torch.bfloat16: "bfloat16", torch.float16: "float16"}


@dataclass(frozen=True, eq=False)
class ModelTensor:
    name: str
    role: Literal["trainable", "frozen", "buffer", "local"]
    tensor: Tensor
    # The module and attribute of a buffer, which a forward pass may replace, or of an 8-bit weight.
    owner: tuple[nn.Module, str] | None = None
    # For the weight of a linear layer or a convolution, the axis that holds the outputs.
    output_axis: Literal["first", "last"] | None = None
    # The other names of a tied weight.
    aliases: tuple[str, ...] = ()
    # For a factor of a LoRA layer, the number by which the layer multiplies its output.
    scale: float | None = None

    @property
    def is_parameter(self) -> bool:
        return self.role in ("trainable", "frozen")

    @property
    def is_packed(self) -> bool:
        """Whether `data` holds 4-bit or 8-bit codes instead of the values."""
        return is_4bit(self.tensor) or is_8bit(self.tensor)

    @property
    def is_sharded(self) -> bool:
        """Whether `data` is only this rank's part."""
        return is_dtensor(self.tensor)

    @property
    def is_float(self) -> bool:
        return self._current.is_floating_point() or self._current.is_complex()

    @property
    def data(self) -> Tensor:
        """The current values, with complex numbers as pairs. Writing to them does not invalidate autograd graphs."""
        data: Tensor = local(self._current).data
        return torch.view_as_real(data) if data.is_complex() else data

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape of the whole tensor, with complex numbers as pairs."""
        return (*self._current.shape, *[2] * self._current.is_complex())

    @property
    def sharded_shape(self) -> tuple[int, ...]:
        """The shape of which `shard` is a part."""
        return self.shape

    @property
    def shard(self) -> Box:
        """The part that this rank holds."""
        if not self.is_sharded:
            return Box((0,) * len(self.shape), self.shape)
        # PyTorch has no function for a shard's offset, apart from this protocol of its distributed checkpoints.
        (chunk,) = cast(Any, self.tensor).__create_chunk_list__()
        offsets, sizes = (*chunk.offsets, *[0] * self.tensor.is_complex()), tuple(self.data.shape)
        # A rank outside the tensor's mesh holds an empty vector.
        return Box(offsets, sizes if len(sizes) == len(offsets) else (0,) * len(offsets))

    @property
    def size(self) -> int:
        return math.prod(self.shape)

    @property
    def format(self) -> tuple[tuple[int, ...], torch.dtype]:
        return self.shape, self.data.dtype

    @property
    def words(self) -> int:
        """The size in a region, where an integer takes two words."""
        return self.size * (1 if self.is_float else 2)

    def describe(self, probe: list[float] | None = None) -> dict[str, Any]:
        """The `probe` of a sharded tensor that is not trainable has to be read from all ranks."""
        if self.owner is not None and is_8bit(self.tensor):
            return {"name": self.name, "role": self.role, **describe_8bit(self.tensor, self.owner[0], PROBE_VALUES)}
        if self.is_packed:
            return {"name": self.name, "role": self.role, **describe_4bit(self.tensor, PROBE_VALUES)}
        return {
            "name": self.name,
            "role": self.role,
            "shape": [*self.shape] if self.is_float else [*self.shape, 2],
            "precision": PRECISIONS.get(self.data.dtype, "float32") if self.is_float else "integer",
            "probe": self._probe() if probe is None else probe,
            **({} if self.output_axis is None else {"outputAxis": self.output_axis}),
            **({} if self.scale is None else {"scale": self.scale}),
        }

    @property
    def _current(self) -> Tensor:
        return self.tensor if self.owner is None else getattr(*self.owner)

    def _probe(self) -> list[float]:
        if self.role == "trainable":
            return []
        if not self.is_float:
            return [checksum(self.data)]
        indices = torch.tensor(probe_positions(self.size), dtype=torch.long, device=self.data.device)
        values: list[float] = self.data.reshape(-1)[indices].float().nan_to_num(0, 0, 0).tolist()
        return values


def is_dtensor(tensor: object) -> bool:
    return hasattr(type(tensor), "to_local")


def local(tensor: Any) -> Tensor:
    """Returns this rank's part of a DTensor, or any other tensor itself."""
    if is_dtensor(tensor):
        with torch.no_grad():
            tensor = tensor.to_local()
    return cast(Tensor, tensor)
