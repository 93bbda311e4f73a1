"""Gives each peer its own random batches, if the loop draws them from generators that all peers have seeded alike."""

import pickle
import random
import zlib
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import nn

from .._core.seeds import own_seed


class _Generator(NamedTuple):
    device: torch.device | None
    """The device on which a model's dropout would draw from it."""
    state: Callable[[], Any]
    restore: Callable[[Any], object]
    seed: Callable[[int], object]


class OwnDraws:
    """It reseeds only after the first step and until the end, so a split or a model that the script creates outside of
    its loop is still the same on all peers.
    """

    def __init__(self, device: torch.device) -> None:
        """Create it at the end of `join`, with the model's device."""
        self._device = device
        self._at_join = [(each, _digest_of(each.state())) for each in _generators(device)]
        self._shared: list[tuple[_Generator, Any]] = []

    def begin(self, model: nn.Module, shard: int, step: int) -> Callable[[], bool] | None:
        """Reseeds the generators that the loop has drawn from.

        Unless dropout explains those draws, it returns a function that tells whether the loop has drawn again.
        """
        for each, digest in self._at_join:
            if (now := _digest_of(state := each.state())) != digest:
                self._shared.append((each, state))
                # The ranks of a peer draw the same numbers only if they have done so before.
                each.seed(own_seed(now, shard, 0, step))
        has_dropout = any(isinstance(each, nn.modules.dropout._DropoutNd) and each.p > 0 for each in model.modules())
        for_data = (each for each, _ in self._shared if not has_dropout or each.device != self._device)
        seeded = [(each, _digest_of(each.state())) for each in for_data]
        return (lambda: any(_digest_of(each.state()) != digest for each, digest in seeded)) if seeded else None

    def end(self) -> None:
        while self._shared:
            each, state = self._shared.pop()
            each.restore(state)


def _generators(device: torch.device) -> list[_Generator]:
    generators = {torch.device("cpu"): torch.default_generator}
    if device.type == "cuda" and torch.cuda.default_generators:
        generators[device] = torch.cuda.default_generators[device.index]
    return [
        _Generator(None, random.getstate, random.setstate, random.seed),
        _Generator(None, np.random.get_state, np.random.set_state, np.random.seed),
        *(_Generator(place, each.get_state, each.set_state, each.manual_seed) for place, each in generators.items()),
    ]


def _digest_of(state: Any) -> int:
    return zlib.crc32(state.numpy().tobytes() if torch.is_tensor(state) else pickle.dumps(state))
