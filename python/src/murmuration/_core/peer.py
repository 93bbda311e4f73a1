"""The steps of a peer's life, as requests to its child process. Only the leader of a site has one."""

import itertools
import math
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .control_variates import BytesRegion
from .loss_probe import LossProbe
from .sidecar import PROTOCOL_VERSION, Sidecar
from .state_file import trainer_plan
from .stream import Stream
from .transfer import Transfer
from .weights import Region, Weights

# Time for a sync that is running in the background to end, when the peer leaves.
SYNC_TIMEOUT_SECONDS = 3
RATE_TOLERANCE = 0.1


@dataclass(frozen=True)
class BestModel:
    """A peer's best checkpoint. All peers end with the best of these, or with the final model if that is the latest."""

    loss: float
    """Its score, of which less is better."""
    load: Callable[[], None] | None
    """Loads it into the model. None if the model has not changed since."""


class Peer:
    _finished_runs = 0

    def __init__(self, weights: Weights, probe: LossProbe | None) -> None:
        self.sidecar = Sidecar()
        self._weights = weights
        self._probe = probe
        self._order: list[str] = []
        self._rate = 0.0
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
            framework=self._weights.framework,
            script=Path(sys.argv[0]).stem.strip("-") or "python",
            broadcastsBuffers=broadcasts_buffers,
            inGroup=in_group,
            isAccelerated=self._weights.is_accelerated,
            finishedRuns=Peer._finished_runs,
            **(trainer_plan.get() or {}),
            options=options,
            tensors=self._weights.describe(is_end=False),
        )
        self._order = opening["regions"]["weights"]
        constants = self._weights.region(opening["regions"]["constants"])
        self._transfer = Transfer(self.sidecar, opening, self._weights.stages)
        self._stream = Stream(
            self.sidecar, self._transfer, self._weights.stages, self._weights.prefetch, opening["isSimulated"]
        )
        self._transfer.upload("start", self.trainable())
        self._transfer.upload("constants", constants)
        joined = self.sidecar.request("join")
        if joined["hasNewConstants"]:
            self._transfer.download("constants", constants)
        self._transfer.download("weights", self.trainable())
        if joined["next"]["partition"] is not None:
            self._stream.reserve(joined["next"]["partition"])
        return {**joined, "order": self._order, "isSimulated": opening["isSimulated"]}

    def sync(self, steps: int, optimizer: str, step_size: float | None, data: Mapping[str, Any]) -> dict[str, Any]:
        """Hands over `steps` optimizer steps and overwrites the model with the weights to train on next."""
        weights = self.trainable()
        self.stream.drain()
        gradient = self._weights.first_gradient()()
        self._transfer.upload_gradients(self._weights.gradient_rows(0, None))
        self._transfer.upload("weights", weights, stepSize=step_size)
        response = self.sidecar.request("sync", steps=steps, optimizer=optimizer, gradient=gradient, data=data)
        self._transfer.download("weights", weights)
        self._transfer.download_correction(response["variates"])
        if response["probes"] and self._probe is not None:
            self._test_updates(self._probe)
        return response

    def report_rate(self) -> None:
        """Tells the peer the learning rate before a sync, unless it has hardly changed."""
        rate = self._weights.learning_rate(waits=False)
        if rate is not None and rate >= 0 and not math.isclose(rate, self._rate, rel_tol=RATE_TOLERANCE):
            self._rate = rate
            self.stream.post("rate", learningRate=rate)

    def load(self, steps: int) -> dict[str, Any]:
        """Hands over weights that the loop has loaded. The stream must be idle."""
        self._transfer.upload("loaded", self.trainable())
        return self.sidecar.request("load", steps=steps)

    def announce(self, ranks: Sequence[int], factors: bytearray) -> None:
        """Uploads the factors of the mean gradient."""
        self.stream.defer(lambda: self._transfer.upload("variates", BytesRegion(factors), ranks=ranks))

    def request_when_idle(self, op: str, **fields: Any) -> dict[str, Any]:
        self.stream.wait_until_idle()
        return self.sidecar.request(op, **fields)

    def download(self, region: str, names: Sequence[str], skipped: Collection[str] = ()) -> None:
        self.stream.wait_until_idle()
        first = 0
        for is_skipped, run in itertools.groupby(names, lambda name: name in skipped):
            part = self._weights.region(list(run))
            if not is_skipped:
                self._transfer.download(region, part, first)
            first += part.size

    def upload_replica(self, keeps_best: bool) -> tuple[list[str], list[str]]:
        """Returns the names of the tensors that an evaluation replaces, and of the changed untrained ones of those."""
        changed = self._weights.changed() if keeps_best else []
        prepared = self.request_when_idle("prepare", tensors=self._weights.describe(is_end=True), changed=changed)
        self._transfer.upload("replica", self._weights.region([*prepared["names"], *prepared["local"]]))
        return prepared["names"], sorted({*prepared["names"]} & {*changed})

    def close(self, reason: str) -> None:
        """Makes the peer leave the swarm, and waits for it to exit."""
        try:
            if self._stream is not None:
                self._stream.close(SYNC_TIMEOUT_SECONDS)
        finally:
            self.sidecar.close(reason)

    def finish(
        self,
        steps: int,
        timeout: float | None,
        step_size: float | None,
        blocked_seconds: float,
        best: BestModel | None,
        shares_data: bool,
        data: Mapping[str, Any],
    ) -> dict[str, Any]:
        """Waits for the other peers and overwrites the model with the final weights and buffers."""
        weights = self._weights
        changed, tensors = weights.changed(), weights.describe(is_end=True)
        candidate = None if best is None else {"loss": best.loss, "hasWeights": best.load is not None}
        ending = {"steps": steps, "blockedMs": 1000 * blocked_seconds, "best": candidate, **data}
        ended = self.sidecar.request("end", **ending, tensors=tensors, changed=changed)
        offered = ended["buffers"]
        self._transfer.upload("weights", self.trainable(), stepSize=step_size)
        if ended["best"]:
            self.download("best", ended["best"])
        elif best is not None and best.load is not None:
            best.load()
        self._transfer.upload("buffers", weights.region(offered))
        result = self.sidecar.request("finish", timeout=timeout, sharesData=shares_data)
        if result["hasShared"]:
            Peer._finished_runs += 1
            self._transfer.download("shared", self.trainable())
        self._transfer.download("buffers", weights.region(result["buffers"]))
        return {**result, "buffers": sorted({*offered, *ended["best"], *result["buffers"]})}

    def trainable(self) -> Region:
        return self._weights.region(self._order)

    def _test_updates(self, probe: LossProbe) -> None:
        """Evaluates the weights that the poisoning detector asks for, and then restores the loop's own."""
        response = self.sidecar.request("probe", losses=[])
        while response["next"] is not None:
            if response["next"]["draws"]:
                probe.draw(response["batches"])
            self._transfer.download("probe", self.trainable())
            response = self.sidecar.request("probe", losses=probe.losses())
        self._transfer.download("current", self.trainable())
