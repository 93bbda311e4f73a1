"""Makes a moving average of the weights begin at the swarm's weights, and end equal on all peers."""

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Any, Literal

from torch import Tensor, nn

from .._core.errors import MurmurationError
from .model import tensors_of
from .model_tensor import ModelTensor


class MovingAverage:
    """It is not exchanged. At the end, and to evaluate a best model, it is copied from one peer, like a buffer."""

    def __init__(self, ema: Any, model: nn.Module) -> None:
        """Raises `TypeError` unless `ema` is a module, a list of tensors, or has one as `shadow_params`."""
        if not isinstance(ema, (nn.Module, list, tuple)) and not hasattr(ema, "shadow_params"):
            expected = "a torch.nn.Module, a list of tensors, or an EMAModel of diffusers"
            raise TypeError(f"ema must be {expected}, but got {type(ema).__name__}")
        if any(each.is_sharded for each in tensors_of(model)):
            raise _invalid("does not work with a sharded model; omit it, and save the average of one site")
        self._ema = ema
        self._model = model

    def pairs(self) -> list[tuple[Tensor, Tensor]]:
        """Pairs each average with the parameter in the same position."""
        averages, parameters = self._averages(), list(self._model.parameters())
        for candidates in (parameters, [each for each in parameters if each.requires_grad]):
            if [each.shape for each in averages] == [each.shape for each in candidates]:
                return [(average.data, each.data) for average, each in zip(averages, candidates)]
        raise _invalid("its tensors do not match the model's parameters; create it from the same model")

    def tensors(self, buffer_role: Literal["buffer", "local"]) -> list[ModelTensor]:
        averages = [ModelTensor(f"ema:{index}", "buffer", each) for index, each in enumerate(self._averages())]
        if not isinstance(self._ema, nn.Module):
            return averages
        own = _ids(self._model.buffers())
        buffers = (each for each in tensors_of(self._ema) if each.role == "buffer" and id(each.tensor) not in own)
        return [*averages, *(replace(each, name=f"ema:{each.name}", role=buffer_role) for each in buffers)]

    def _averages(self) -> list[Tensor]:
        if not isinstance(self._ema, nn.Module):
            return list(getattr(self._ema, "shadow_params", self._ema))
        # Some wrappers also hold the model itself.
        own = _ids(self._model.parameters())
        return [each for each in self._ema.parameters() if id(each) not in own]


def _ids(tensors: Iterable[Tensor]) -> Collection[int]:
    return {id(each) for each in tensors}


def _invalid(problem: str) -> MurmurationError:
    return MurmurationError("CONFIG_INVALID", f"ema: {problem}")
