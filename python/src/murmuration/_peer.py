"""The steps of a peer's life, as requests to its child process."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from torch import Tensor

from ._device import Readback
from ._loss_probe import LossProbe
from ._samples import sample, spread
from ._sidecar import PROTOCOL_VERSION, Sidecar
from ._staging import Partition, Stage
from ._stream import Stream
from ._tracked_model import TrackedModel
from ._transfer import Transfer

# Time for a sync that is running in the background to end, when the peer leaves.
SYNC_TIMEOUT_SECONDS = 3


@dataclass(frozen=True)
class BestModel:
    """A peer's best checkpoint. All peers end with the best of these, or with the final model if that is the latest."""

    loss: float
    """Its score, of which less is better."""
    load: Callable[[], None] | None
    """Loads it into the model. None if the model has not changed since."""


class Peer:
    def __init__(self, model: TrackedModel, stages: Sequence[Stage], probe: LossProbe | None) -> None:
        self._stages = stages
        self._probe = probe
        self.sidecar = Sidecar()
        self._model = model
        self._weight_names: list[str] = []
        self._has_synced = False
        self._gradient: Callable[[], list[float]] = list
        self._stream: Stream | None = None

    @property
    def stream(self) -> Stream:
        assert self._stream is not None
        return self._stream

    def join(self, options: Mapping[str, Any], broadcasts_buffers: bool, in_group: bool) -> dict[str, Any]:
        """Joins the swarm and overwrites the model with its weights."""
        opening = self.sidecar.request(
            "open",
            version=PROTOCOL_VERSION,
            framework="pytorch",
            script=Path(sys.argv[0]).stem.strip("-") or "python",
            broadcastsBuffers=broadcasts_buffers,
            inGroup=in_group,
            isAccelerated=self._model.is_accelerated,
            options=options,
            tensors=[each.describe() for each in self._model.tensors.values()],
        )
        self._weight_names = opening["regions"]["weights"]
        weights, constants = self._model.named(self._weight_names), self._model.named(opening["regions"]["constants"])
        self._transfer = Transfer(self.sidecar, opening)
        self._stream = Stream(self.sidecar, self._transfer, self._stages)
        self._transfer.upload("start", weights)
        self._transfer.upload("constants", constants)
        joined = self.sidecar.request("join")
        if joined["hasNewConstants"]:
            self._transfer.download("constants", constants)
        self._transfer.download("weights", weights)
        self._model.remember()
        if joined["next"]["partition"] is not None:
            self._stream.reserve(joined["next"]["partition"])
        return {**joined, "weights": self._weight_names}

    def sync(self, steps: int, waits: bool, optimizer: str, step_size: float | None) -> dict[str, Any]:
        """Hands over `steps` optimizer steps and overwrites the model with the weights to train on next."""
        weights = self._model.named(self._weight_names)
        self.stream.drain()
        gradient = self._first_gradient()()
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

    def snapshot(self, stage: int, partition: Partition | None, step_size: Tensor | None) -> None:
        """Begins to copy a partition, if any, for a job of the stream."""
        if partition is not None:
            self._gradient = self._first_gradient()
        self.stream.prepare(stage, partition).snapshot(self._model.named(self._weight_names), partition, step_size)

    def start_sync(
        self, stage: int, partition: Partition, steps: int, optimizer: str, is_measured: bool, blocked_seconds: float
    ) -> None:
        """Like `sync` for the partition of a snapshot, but a later turn of the stream has the response."""
        gradient = self._gradient
        synced = {"steps": steps, "waits": False, "optimizer": optimizer, "blockedMs": 1000 * blocked_seconds}
        self.stream.start_sync(
            stage, partition, steps, is_measured, lambda: self.sidecar.request("sync", **synced, gradient=gradient())
        )

    def close(self, reason: str) -> None:
        """Makes the peer leave the swarm, and waits for it to exit."""
        try:
            if self._stream is not None:
                self._stream.close(SYNC_TIMEOUT_SECONDS)
        finally:
            self.sidecar.close(reason)

    def finish(
        self, steps: int, timeout: float | None, step_size: float | None, blocked_seconds: float, best: BestModel | None
    ) -> dict[str, Any]:
        """Waits for the other peers and overwrites the model with the final weights and buffers."""
        model = self._model
        weights = model.named(self._weight_names)
        changed = model.changed()
        tensors = [each.describe() for each in model.untrained]
        candidate = None if best is None else {"loss": best.loss, "hasWeights": best.load is not None}
        ending = {"steps": steps, "blockedMs": 1000 * blocked_seconds, "best": candidate}
        offered = self.sidecar.request("end", **ending, tensors=tensors, changed=changed)["buffers"]
        self._transfer.upload("weights", weights, stepSize=step_size)
        if best is not None and best.load is not None:
            best.load()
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

    def _first_gradient(self) -> Callable[[], list[float]]:
        """Begins to read a sample of the gradient for the first sync. Later ones get nothing."""
        if self._has_synced:
            return list
        self._has_synced = True
        gradients = (each.tensor.grad for each in self._model.named(self._weight_names))
        dense = [each for each in gradients if each is not None and each.is_floating_point() and not each.is_sparse]
        if not dense:
            return list
        values = sample(spread(dense)).nan_to_num(0, 0, 0)
        # The thread of the stream must not be the one that frees pinned memory.
        self._readback = Readback(len(values), values.device)
        self._readback.start(values)
        return self._readback.result
