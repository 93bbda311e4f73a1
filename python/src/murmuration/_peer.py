"""The steps of a peer's life, as requests to its child process."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ._model import ModelTensor
from ._sidecar import PROTOCOL_VERSION, Sidecar
from ._transfer import Transfer


class Peer:
    def __init__(self, tensors: Sequence[ModelTensor]) -> None:
        self.sidecar = Sidecar()
        self._tensors = {each.name: each for each in tensors}
        self._regions: dict[str, list[ModelTensor]] = {}

    def join(self, options: Mapping[str, Any], optimizer: str, in_group: bool) -> dict[str, Any]:
        """Joins the swarm and overwrites the model with its weights."""
        opening = self.sidecar.request(
            "open",
            version=PROTOCOL_VERSION,
            framework="pytorch",
            name=Path(sys.argv[0]).stem.strip("-") or "python",
            optimizer=optimizer,
            inGroup=in_group,
            options=options,
            tensors=[each.describe() for each in self._tensors.values()],
        )
        self._regions = {key: [self._tensors[name] for name in names] for key, names in opening["regions"].items()}
        self._transfer = Transfer(self.sidecar, opening)
        self._transfer.upload("start", self._regions["weights"])
        self._transfer.upload("constants", self._regions["constants"])
        joined = self.sidecar.request("join")
        if joined["hasNewConstants"]:
            self._transfer.download("constants", self._regions["constants"])
        self._transfer.download("weights", self._regions["weights"])
        return joined

    def sync(self, steps: int, waits: bool) -> dict[str, Any]:
        """Hands over `steps` optimizer steps and overwrites the model with the weights to train on next."""
        weights = self._regions["weights"]
        if waits:
            self._transfer.upload("weights", weights)
        else:
            self._transfer.exchange(weights)
        response = self.sidecar.request("sync", steps=steps, waits=waits)
        if waits:
            self._transfer.download("weights", weights)
        return response

    def finish(self, steps: int) -> dict[str, Any]:
        """Waits for the other peers and overwrites the model with the final weights and buffers."""
        self._transfer.upload("weights", self._regions["weights"])
        self._transfer.upload("buffers", self._regions["buffers"])
        summary = self.sidecar.request("finish", steps=steps)
        self._transfer.download("shared", self._regions["weights"])
        self._transfer.download("buffers", self._regions["buffers"])
        return summary
