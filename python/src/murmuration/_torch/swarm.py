"""The handle that `join` returns."""

import os
from collections.abc import Sequence
from typing import Any, overload

from torch import nn
from torch.optim import Optimizer
from torch.utils.data import DataLoader

from .._core.errors import MurmurationError
from .._core.interrupts import deferred_interrupt
from .._core.loss_probe import LossProbe
from .._core.membership import Membership, Summary
from .._core.peer import BestModel
from .._core.share import Splitter, length_of, sample_count
from . import departures, model_file
from .averages import MovingAverage
from .data.data_check import DataCheck
from .data.data_sketch import Rows, sketch_of
from .data.loaders import Loaders
from .data.split import inner_loader, is_stream, split, split_loader
from .data.stream_head import NAME, StreamHead
from .data.stream_share import StreamShare
from .gradient_hook import GradientHook
from .group import Group
from .loop_state import LoopState
from .observer import Observer
from .own_draws import OwnDraws
from .privacy import Privacy, shared_noise_error, shared_records_error
from .pruned_weights import keeping_zeros, watch_masks
from .replicas import require_replicas
from .schedule_check import ScheduleCheck
from .schedule_hold import FurtherSteps, LoaderSteps, ScheduleHold
from .schedulers import schedulers_of
from .step_counter import StepCounter
from .tracked_model import TrackedModel
from .uncounted_steps import watch_for_uncounted_steps
from .weight_copies import following, is_schedule_free
from .weights import TorchWeights


class Swarm(Membership):
    """A training loop's membership in a swarm. Leaving its `with` block calls `finish`, or `leave` on an exception."""

    _correction_hint = (
        "mix the data, or allow control variates: they need an unsharded model of real numbers, and a call of "
        "optimizer.step() outside of a CUDA graph, with another optimizer than LBFGS"
    )
    _refuses_same_batches = True

    def __init__(
        self,
        model: nn.Module,
        optimizers: Sequence[Optimizer],
        options: dict[str, Any],
        broadcast_buffers: bool,
        probe: LossProbe | None,
        average: MovingAverage | None,
        group: Group,
    ) -> None:
        self._module = model
        self._gradients: GradientHook | None = None
        self._schedule_check: ScheduleCheck | None = None
        self._schedule_hold: ScheduleHold | None = None
        self._data_check: DataCheck | None = None
        self._unread_heads: list[StreamHead] = []
        self._draws: OwnDraws | None = None
        self._has_told_shard = self._has_stepped = False
        self._model = TrackedModel(model, optimizers, broadcast_buffers, average)
        if probe is not None and self._model.is_sharded:
            problem = "needs a rank that can run the whole model, so it does not work with a sharded one"
            raise MurmurationError("CONFIG_INVALID", f"untrusted: {problem}; use DistributedDataParallel instead")
        require_replicas(model, self._model.tensors.values(), group)
        self._weights = TorchWeights(self._model, group, optimizers, lambda: self._counter.take_kind())
        self._privacy = Privacy(optimizers)
        self._observer = Observer([each.tensor for each in self._model.trainable], self._observe)
        self._counter: StepCounter = StepCounter(
            self._model,
            optimizers,
            self._weights.step_size,
            self._after_optimizer,
            self._observer.after_other_step,
            self._weights.rows.clear,
            self._count,
        )
        super().__init__(self._weights, group, probe, options)
        for optimizer in optimizers:
            self._require_scorable(optimizer)
        parameters = [each.tensor for each in self._model.trainable]
        with following([] if average is None else average.pairs()):
            self._join(parameters, options, broadcast_buffers)
        self._loaders = Loaders(self._syncs.data, group.is_distributed)
        self._cleanup.callback(self._loaders.release)
        self._loop_state: LoopState | None = None
        if self._state is not None:
            with self._requesting():
                self._resume(self._state, group, options)
        self._privacy.reseed()
        self._privacy.account_for(self._earlier_steps)
        self._splitter = Splitter(split, *self._share, self._syncs.data)
        departures.forget(parameters)
        watch_masks(model)
        self._counter.start()
        if self._weights.variates is not None:
            self._gradients = GradientHook(self._weights.variates)
        if group.is_leader:
            watch_for_uncounted_steps(self._model, lambda: self.steps, self._ended)

    @property
    def shard(self) -> int:
        # See `_separate_draws`.
        self._has_told_shard = True
        return self._shard

    @shard.setter
    def shard(self, shard: int) -> None:
        self._shard = shard

    @overload
    def split[T](self, data: DataLoader[T], *, seed: int = 0) -> DataLoader[T]: ...
    @overload
    def split(self, data: Any, *more: Any, seed: int = 0) -> Any: ...
    def split(self, data: Any, *more: Any, seed: int = 0) -> Any:
        """Returns this peer's share of data that all peers have. Each iteration over it is an epoch, with a new share.

        Args:
            data: A `DataLoader`, a map-style or iterable dataset, a sequence, or any other iterable. A loader keeps its
                settings and shuffles only if it did before. Other data is shuffled if it can be indexed.
            *more: Arrays of the same length. `x, y = swarm.split(x, y)` returns one fixed share of each, in its type.
            seed: The seed of the shuffle, which must be the same on all peers.
        """
        if self._privacy.covers(data):
            self._refuse_shared_records("split", "do not split them again")
        share = self._splitter.split(data, more, seed)
        self._shares_data |= not self._privacy.is_active
        self._record(data, *(more if isinstance(share, tuple) else ()))
        self._check_data(Rows([data, *more]) if isinstance(share, tuple) else data, share)
        self._track(share)
        return share

    def step(self) -> None:
        """Counts a step of a loop that changes the weights without `optimizer.step()`, such as a CUDA graph's replay.

        From the first call on, optimizer steps no longer count, so a loop with both counts each step once.
        """
        self._require_member()
        self._counter.step_manually()

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes the model to a `.mur` file without loss, for `load`. After `finish`, a compressed replica is small.

        In a process group, only rank 0 writes. If the model is sharded, every rank must call this.
        """
        model_file.save(self._module, path, self._summary["fingerprint"] if self._summary else "", self._grids)
        self._after_saving(path)

    def _resume(self, state: dict[str, Any], group: Group, options: dict[str, Any]) -> None:
        copies, schedule, has_own_checkpoint = self._weights.copies, self._schedule, options.get("step", 0) > 0
        loop = LoopState(state, self._model, copies, group, lambda: schedule.progress, has_own_checkpoint)
        self._loop_state = self._counter.loop_state = loop
        if group.is_leader:
            self._state_files.append(loop.file)
            self._open_data_record(state, options, group.size)

    def _record(self, data: Any, *arrays: Any) -> None:
        """See `_record_data`. `arrays` are split together with `data`. Private records leave no trace."""
        loader = inner_loader(data)
        if self._privacy.is_active or (loader is not None and is_stream(loader)):
            return
        if loader is None:
            self._record_data(data, sample_count(data), lambda: sketch_of(Rows([data, *arrays]) if arrays else data))
        else:
            self._record_data(loader.dataset, length_of(loader.dataset), lambda: sketch_of(loader))

    def _track(self, data: Any) -> None:
        """Makes a loader follow the account, and resume. A private one has no order, and its every step adds noise."""
        loader, state = inner_loader(data), self._loop_state
        if loader is None or self._privacy.is_active or self._has_left:
            return
        if state is not None and self.peers == 1 and not is_stream(loader):
            split_loader(loader, 0, 1, state.order_seed, is_needed=True)
        position = self._loaders.track(loader, state.on_pass if state else lambda _: None, state is not None)
        if position is not None and state is not None:
            state.track(position)
        if position is not None and position.dealt is not None:
            self._hold_schedulers(
                LoaderSteps(position, position.dealt.passes.cursor, length_of(loader), self._share[1])
            )

    def _hold_schedulers(self, further: FurtherSteps) -> None:
        """See `ScheduleHold`. With `max_steps`, the schedulers follow the swarm instead."""
        if self._schedule_hold is None and self._schedule.max_steps is None:
            optimizers, data = self._weights.copies.optimizers, self._syncs.data
            is_restored = data.has_own_checkpoint or bool(self._state and self._state["isRestored"])
            late_progress = self.progress if data.steps == 0 else 0
            self._schedule_hold = ScheduleHold(
                further, data, lambda: schedulers_of(list(optimizers)), late_progress, is_restored
            )
            self._cleanup.callback(self._schedule_hold.release)

    def _watch_draws(self) -> None:
        """Call it at the end of `join`, unless the loop has a seed or a loader."""
        if self.peers > 1 and not self._privacy.is_active:
            self._draws, self._has_told_shard = OwnDraws(self._model.device), False

    def _separate_draws(self) -> None:
        """A loop that knows its shard may take its share of a permutation, which must be the same on all peers."""
        if self._draws is None or self._shares_data or self._has_told_shard or self._observer.has_unsplit_loader:
            return
        self._weights.has_own_batches = self._draws.begin(self._module, self.shard, self.steps)

    def _count(self, steps: int) -> None:
        if not self._has_stepped:
            self._has_stepped = True
            self._separate_draws()
        self._record_heads()
        if self._data_check is not None:
            self._data_check.update()
        self._loaders.after_step()
        super()._count(steps)
        if self._schedule_hold is not None:
            self._schedule_hold.after_step(self.progress)
            if self._schedule_hold.is_active and self._schedule_check is not None:
                self._schedule_check.allow_overrun()
        if self._loop_state is not None:
            with deferred_interrupt(), self._requesting():
                problem = self._loop_state.spread.after_step()
            if problem is not None:
                self._warn("STATE_UNUSABLE", problem)

    def _refuse_shared_records(self, argument: str, fix: str) -> None:
        """Call it before dealing training data to the peers."""
        if self._privacy.is_active and self.peers > 1:
            with self._requesting():
                raise shared_records_error(argument, fix)

    def _check_data(self, data: Any, share: Any) -> None:
        peer, head = self._syncs.peer, self._watch_head(share)
        if self._data_check is not None or self.peers == 1 or peer is None or self._ended.is_set():
            return

        @deferred_interrupt()
        def post(sketch: dict[str, Any]) -> None:
            with self._requesting():
                peer.stream.post("data", framework="torch", **sketch)

        self._data_check = DataCheck(data, share, head, post)

    def _watch_head(self, share: Any) -> StreamHead | None:
        """A script with a checkpoint of its own may have restored its stream, which then begins elsewhere."""
        stream = getattr(inner_loader(share), "dataset", share)
        if not isinstance(stream, StreamShare) or self._privacy.is_active or self._syncs.data.has_own_checkpoint:
            return None
        if (head := stream.watch_head()) is not None and self._data_record is not None:
            self._unread_heads.append(head)
        return head

    def _record_heads(self) -> None:
        """Call it before a step counts, so that no step on another stream reaches the swarm or the state folder."""
        for head in list(self._unread_heads):
            if (field := head.field) is not None:
                self._unread_heads.remove(head)
                self._record_stream({"names": [NAME], "fields": [field]})

    @deferred_interrupt()
    def _observe(self, observation: str) -> None:
        if (peer := self._syncs.peer) is not None:
            with self._requesting():
                peer.stream.post("observe", observation=observation)

    def _finish(self, timeout: float | None, best: BestModel | None = None) -> Summary:
        if self._loop_state is not None and not self._ended.is_set():
            with self._requesting():
                self._loop_state.before_finish(self.done)
        if self._summary is None and self._schedule_check is not None:
            self._schedule_check.at_end()
        if self._data_check is not None and not self._ended.is_set():
            self._data_check.update()
        with keeping_zeros(self._module):
            return super()._finish(timeout, best)

    def _after_optimizer(self, optimizer: Optimizer) -> None:
        self._observer.after_step(self._refuses_same_batches and self.peers > 1 and self._data_check is None)
        if self._schedule_check is not None:
            self._schedule_check.after_step(optimizer)
        if optimizer not in self._weights.copies.optimizers:
            with self._requesting():
                self._require_scorable(optimizer)
        self._weights.copies.watch(optimizer)
        self._weights.rows.after_step(optimizer)
        if self._gradients is not None:
            self._gradients.after_step()
        if self.peers > 1 and self._privacy.is_unknown(optimizer):
            with self._requesting():
                raise shared_noise_error()

    def _require_scorable(self, optimizer: Optimizer) -> None:
        if self._keep_best is not None and is_schedule_free(optimizer):
            problem = "a schedule-free optimizer replaces the shared weights with this peer's own average to evaluate"
            hint = "omit keep_best and save your own best checkpoint, or use an optimizer with a schedule"
            raise MurmurationError("CONFIG_INVALID", f"keep_best: {problem}; {hint}")

    def _end_training(self) -> None:
        self._counter.stop()
        if self._draws is not None:
            self._draws.end()
        if self._gradients is not None:
            self._gradients.remove()
            self._gradients = self._weights.variates = None
        if self._departure is not None and self._summary is None and self._counter.has_started:
            departures.watch((each.tensor for each in self._model.trainable), self._departure)
        super()._end_training()
