"""Syncs a site's weights after each step, as the peer plans it. All ranks call the same methods."""

import time
from collections.abc import Callable, Mapping
from typing import Any

from .loss_probe import LossProbe
from .peer import BestModel, Peer
from .split_data import SplitData
from .stream import Turn
from .weights import Site, Weights


class Syncs:
    data: SplitData
    """Set by `join`."""

    def __init__(
        self, weights: Weights, site: Site, probe: LossProbe | None, on_response: Callable[[dict[str, Any]], None]
    ) -> None:
        self.peer: Peer | None = None
        self.plan: dict[str, Any] = {}
        self.unsynced_steps = 0
        self.streaming_steps = 0
        """The steps of the streamed syncs whose responses have not been read."""
        self.streamed_entries = 0
        """The total size of the partitions whose syncs have begun."""
        self.has_jobs = False
        self._is_simulated = False
        # The value of `unsynced_steps` at a load that the peers have yet to settle.
        self._load_step: int | None = None
        self._waited_seconds = 0.0
        # The ranks and the factors of a mean gradient that the device is still computing.
        self._announcement: tuple[list[int], bytearray] | None = None
        self._weights = weights
        self._site = site
        self._probe = probe
        self._on_response = on_response

    def join(self, options: Mapping[str, Any], broadcasts_buffers: bool) -> dict[str, Any]:
        with self._weights.changing(is_last=False):
            joined = self.lead(lambda peer: peer.join(options, broadcasts_buffers, self._site.is_distributed))
            self._weights.start(joined["order"])
        self.plan, self._is_simulated = joined["next"], joined["isSimulated"]
        ends_by_steps, has_own_checkpoint = joined["progress"] is not None, options.get("step", 0) > 0
        self.data = SplitData(joined["shard"], joined["deal"], ends_by_steps, has_own_checkpoint)
        self.data.further_steps = joined["furtherSteps"]
        return joined

    def advance(self, steps: int) -> None:
        if self._is_simulated:
            # The simulator may be timing this step.
            self._weights.synchronize()
            rate = self._weights.learning_rate(waits=True)
            self.lead(lambda peer: peer.sidecar.request("step", steps=steps, learningRate=rate))
        self.unsynced_steps += steps
        self._announce_if_ready()
        is_streamed = self.plan["partition"] is not None
        is_due = self.unsynced_steps >= self.plan["steps"]
        collects = is_streamed and self.unsynced_steps % self.plan["collectSteps"] == 0
        if is_due or collects or self.has_jobs or self.unsynced_steps <= 2 * steps:
            self._weights.check(is_last=False, waits=is_due and not is_streamed)
        if is_due and self.peer is not None:
            self.peer.report_rate()
        if (is_due or collects or self.has_jobs or self._load_step is not None) and self._follow_load(waits=False):
            return
        if self.has_jobs or (is_streamed and (is_due or collects)):
            self._stream(steps)
        if self.plan["partition"] is None and self.unsynced_steps >= self.plan["steps"]:
            self._sync()

    def flush(self) -> None:
        """Syncs the latest steps now, unless the model is streamed."""
        if self.plan["partition"] is None and self.unsynced_steps > 0:
            self._weights.check(is_last=False, waits=True)
            if not self._follow_load(waits=False):
                self._sync()

    def settle(self) -> None:
        """Waits until the shared weights reflect those that the loop has loaded before its last step."""
        self._follow_load(waits=True)

    def finish(self, timeout: float | None, best: BestModel | None, shares_data: bool) -> dict[str, Any]:
        weights = self._weights
        # The loop may have loaded its final weights, which the stream must not change.
        self._decline()
        weights.check(is_last=True, waits=True)
        if self._load_step is not None:
            self._has_settled(waits=True)
        weights.stopwatch.catch_up()
        steps, step_size, blocked = self.unsynced_steps, weights.take_step_size(), weights.stopwatch.take()
        data = {"data": self.data.report(is_last=True), "hasFixedShare": self.data.has_fixed_share}
        with weights.changing(is_last=True):
            result = self.lead(lambda peer: peer.finish(steps, timeout, step_size, blocked, best, shares_data, data))
            weights.spread(result["buffers"])
        self.unsynced_steps = 0
        return result

    def _follow_load(self, waits: bool) -> bool:
        """Handles weights that the loop has loaded. Returns True if that has taken the place of the planned sync."""
        was_loading = self._load_step is not None
        while self._load_step is None or self._has_settled(waits):
            if not self._site.lead(lambda: self._weights.take_load() and bool(self.plan["allowsLoads"])):
                if was_loading and self.unsynced_steps > 0:
                    self._sync()
                return was_loading
            self._decline()
            self.lead(lambda peer: peer.load(self.unsynced_steps))
            self._load_step, was_loading = self.unsynced_steps, True
        return True

    def _has_settled(self, waits: bool) -> bool:
        steps = None if waits else self.unsynced_steps - (self._load_step or 0)
        plan = self.lead(lambda peer: peer.request_when_idle("settle", steps=steps))["next"]
        if plan is not None:
            self.plan, self._load_step = plan, None
        return plan is not None

    def _decline(self) -> None:
        for response in self.lead(lambda peer: peer.stream.decline()):
            self._conclude(response)
        self.streaming_steps, self.has_jobs = 0, False

    def _sync(self) -> None:
        weights = self._weights
        steps, kind, step_size = self.unsynced_steps, weights.take_optimizer_kind(), weights.take_step_size()
        with weights.changing(is_last=False):
            response = self.lead(lambda peer: peer.sync(steps, kind, step_size, self.data.report()))
            weights.spread([])
        self._conclude(response)
        self.unsynced_steps = 0

    def _stream(self, steps: int) -> None:
        """Adds what the stream has brought to the weights, and gives it the next partition if it is ready for one."""
        weights, peer = self._weights, self.peer
        with weights.stopwatch.running():
            turn = self.lead(lambda peer: self._take_turn(peer, steps))
            self._apply(turn)
            self.streaming_steps, self.has_jobs = turn["streaming_steps"], turn["is_busy"]
            if (stage := turn["stage"]) is None:
                self._prefetch()
                return
            partition = turn["partition"]
            gradient = list if peer is None or partition is None else weights.first_gradient()
            if peer is not None:
                peer.stream.prepare(
                    stage, partition, [] if partition is None else weights.gradient_rows(stage, partition)
                )
            is_measured = weights.snapshot(stage, partition, self.plan["allowsRows"])
            self._prefetch()
        if partition is None:
            if peer is not None:
                peer.stream.start_collecting(stage)
            return
        self.streamed_entries += partition["high"] - partition["low"]
        steps, self.unsynced_steps = self.unsynced_steps, 0
        times = {"blockedMs": 1000 * weights.stopwatch.take(), "waitedMs": 1000 * self._waited_seconds}
        kind, self._waited_seconds = weights.take_optimizer_kind(), 0.0
        if peer is not None:
            fields = {"steps": steps, "optimizer": kind, "data": self.data.report(), **times}
            peer.stream.start_sync(stage, partition, is_measured, gradient, **fields)

    def _take_turn(self, peer: Peer, steps: int) -> Turn:
        # A host that runs far ahead of its device would skip most syncs. The device still has a step queued afterward.
        if peer.stream.is_full and self._weights.prefetch is None:
            self._weights.stopwatch.catch_up()
        began = time.perf_counter()
        turn = peer.stream.turn(self.plan, steps, self.unsynced_steps)
        self._waited_seconds += time.perf_counter() - began
        return turn

    def _prefetch(self) -> None:
        if self.peer is not None and self._weights.prefetch is not None:
            self._weights.stopwatch.catch_up()
            self.peer.stream.prefetch()

    def _apply(self, turn: Turn) -> None:
        for response in turn["responses"]:
            self._conclude(response)
        if turn["changes"]:
            with self._weights.changing(is_last=False):
                for stage, change in turn["changes"]:
                    self._weights.apply(stage, change)

    def _conclude(self, response: dict[str, Any]) -> None:
        if response["discarded"]:
            self._weights.clear_momentum()
        variates, orders = self._weights.variates, response["variates"]
        if variates is not None and response["discarded"]:
            variates.reset()
        if variates is not None and "correction" in orders:
            variates.set_correction(orders["correction"], orders["factors"])
        if variates is not None and self.peer is not None and "announce" in orders:
            self._announcement = orders["announce"], variates.factorize(orders["announce"])
            self._announce_if_ready()
        self.plan, self.data.deal = response["next"], response["deal"]
        self._on_response(response)

    def _announce_if_ready(self) -> None:
        variates = self._weights.variates
        if self._announcement is not None and self.peer is not None and variates is not None and variates.has_factors():
            self.peer.announce(*self._announcement)
            self._announcement = None

    def lead[T](self, action: Callable[[Peer], T]) -> T:
        """Runs an action on the site's peer, and returns its result on every rank."""

        def on_leader() -> T:
            peer = self.peer = self.peer or Peer(self._weights, self._probe)
            with peer.sidecar.beating(self._site.keep_waiting):
                return action(peer)

        return self._site.lead(on_leader)
