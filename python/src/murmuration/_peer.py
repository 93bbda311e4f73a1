"""The steps of a peer's life, as requests to its child process."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ._loss_probe import LossProbe
from ._samples import sample, spread
from ._sidecar import PROTOCOL_VERSION, Sidecar
from ._tracked_model import TrackedModel
from ._transfer import Transfer


class Peer:
    def __init__(self, model: TrackedModel, probe: LossProbe | None) -> None:
        self._probe = probe
        self.sidecar = Sidecar()
        self._model = model
        self._weight_names: list[str] = []
        self._has_synced = False

    def join(self, options: Mapping[str, Any], broadcasts_buffers: bool, in_group: bool) -> dict[str, Any]:
        """Joins the swarm and overwrites the model with its weights."""
        opening = self.sidecar.request(
            "open",
            version=PROTOCOL_VERSION,
            framework="pytorch",
            script=Path(sys.argv[0]).stem.strip("-") or "python",
            broadcastsBuffers=broadcasts_buffers,
            inGroup=in_group,
            options=options,
            tensors=[each.describe() for each in self._model.tensors.values()],
        )
        self._weight_names = opening["regions"]["weights"]
        weights, constants = self._model.named(self._weight_names), self._model.named(opening["regions"]["constants"])
        self._transfer = Transfer(self.sidecar, opening)
        self._transfer.upload("start", weights)
        self._transfer.upload("constants", constants)
        joined = self.sidecar.request("join")
        if joined["hasNewConstants"]:
            self._transfer.download("constants", constants)
        self._transfer.download("weights", weights)
        self._model.remember()
        return joined

    def sync(self, steps: int, waits: bool, optimizer: str, step_size: float | None) -> dict[str, Any]:
        """Hands over `steps` optimizer steps and overwrites the model with the weights to train on next."""
        weights = self._model.named(self._weight_names)
        gradient = [] if self._has_synced else self._gradient_sample()
        self._has_synced = True
        if waits:
            self._transfer.upload("weights", weights, stepSize=step_size)
        else:
            self._transfer.exchange(weights, stepSize=step_size)
        response = self.sidecar.request("sync", steps=steps, waits=waits, optimizer=optimizer, gradient=gradient)
        if waits:
            self._transfer.download("weights", weights)
        if response["probes"] and self._probe is not None:
            self._test_updates(self._probe)
        return response

    def finish(self, steps: int, timeout: float | None, step_size: float | None) -> dict[str, Any]:
        """Waits for the other peers and overwrites the model with the final weights and buffers."""
        model = self._model
        weights = model.named(self._weight_names)
        changed = model.changed()
        tensors = [each.describe() for each in model.untrained]
        offered = self.sidecar.request("end", steps=steps, tensors=tensors, changed=changed)["buffers"]
        self._transfer.upload("weights", weights, stepSize=step_size)
        self._transfer.upload("buffers", model.named(offered))
        result = self.sidecar.request("finish", timeout=timeout)
        if result["hasShared"]:
            self._transfer.download("shared", weights)
        self._transfer.download("buffers", model.named(result["buffers"]))
        return {**result, "buffers": sorted({*offered, *result["buffers"]})}

    def _test_updates(self, probe: LossProbe) -> None:
        """Evaluates the weights that the poisoning detector asks for, and then restores the loop's own."""
        weights = self._model.named(self._weight_names)
        response = self.sidecar.request("probe", losses=[])
        while response["next"] is not None:
            if response["next"]["draws"]:
                probe.draw(response["batches"])
            self._transfer.download("probe", weights)
            response = self.sidecar.request("probe", losses=probe.losses())
        self._transfer.download("current", weights)

    def _gradient_sample(self) -> list[float]:
        gradients = (each.tensor.grad for each in self._model.named(self._weight_names))
        dense = [each for each in gradients if each is not None and each.is_floating_point() and not each.is_sparse]
        return sample(spread(dense)).nan_to_num(0, 0, 0).tolist() if dense else []
