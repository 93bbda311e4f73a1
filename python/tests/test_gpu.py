"""What the GPU suite cannot show on a CPU: races, waits and launches, on a simulated GPU and fake CUDA tensors."""

import collections
import concurrent.futures
import contextlib
import inspect
import io
import json
import logging
import os
import re
import subprocess
import sys
import time
import types

import psutil
import pytest
import torch
import torch.distributed as dist
from torch._subclasses.fake_tensor import FakeTensorMode
from torch.utils._python_dispatch import TorchDispatchMode

import murmuration
import simulated_gpu
from murmuration._torch import device as _device
from murmuration._torch import doctor as _doctor
from murmuration._torch import group as _group
from murmuration._torch import stage_buffer
from murmuration._torch.staging import Stage
from murmuration._torch.tracked_model import TrackedModel
from murmuration._torch.weights import TorchWeights
from support import FORK, PINNED_PLAN, ROOT, faults_in, in_process, places, streamed

# Each has a kernel for CUDA and MPS in native_functions.yaml of PyTorch 2.1, or is composed of such.
PORTABLE_OPERATORS = {
    *("add_", "cat", "clamp_min_", "copy_", "count_nonzero", "div", "index_add_", "index_select", "linalg_vector_norm"),
    *("max", "maximum", "nan_to_num", "nan_to_num_", "remainder", "stack", "sub", "zero_", "zeros_like"),
    *("gt", "neg_", "where"),
}


def on_gpu(function, *arguments):
    """Returns `function(gpu, *arguments)` from a process of its own, because a device cannot be uninstalled."""
    with in_process(_install_and_run, function, arguments) as (_, receive):
        return receive()


def _install_and_run(send, function, arguments):
    send(function(simulated_gpu.install(), *arguments))


class Pull(torch.optim.Optimizer):
    """Moves some rows toward zero, after a step's worth of queued kernels."""

    def __init__(self, model, first_row, seconds=0.04):
        super().__init__(model.parameters(), {})
        self.first_row, self.seconds = first_row, seconds

    def step(self):
        torch.sim.compute(self.seconds, self.param_groups[0]["params"][0].device)
        for each in self.param_groups[0]["params"]:
            rows = each.data[self.first_row :: 16]
            rows.add_(rows, alpha=-0.2)


def train(gpu, options, devices, folder):
    os.environ[PINNED_PLAN] = "1"
    _doctor.Model.SHAPES = ((400, 400), (64, 64, 3, 3), (128, 128))
    model = _doctor.Model(devices[0])
    model.half_matrix = torch.nn.Parameter(model.half_matrix.data.cpu().to(devices[-1]))
    model.matrix.grad = torch.ones(model.matrix.shape).to(devices[0])
    optimizer = Pull(model, options.get("shard", 0))
    logging.getLogger("murmuration").addHandler(logging.StreamHandler(log := io.StringIO()))

    def take_steps(count):
        for _ in range(count):
            optimizer.step()

    if len(devices) > 1:
        gpu.cudaHostRegister = lambda *_: 1
        os.environ["MURMUR_THREADS"] = "2"
    with murmuration.join(model, optimizer, **options) as swarm:
        gpu.counts.clear()
        take_steps(100)
        counts, operators = dict(gpu.counts), {name.partition(".")[0] for name in gpu.operators}
        _doctor.train_to_target(swarm, model, take_steps)
        # On busy cores, one peer reaches the target long before the other, which would rightly warn that it is alone.
        (folder / str(swarm.shard)).touch()
        while not (folder / str(1 - swarm.shard)).exists():
            take_steps(1)
        others_rows = model.matrix.data.cpu()[1 - swarm.shard :: 16].std().item()
        (sidecar,) = psutil.Process().children()
        counts["nice"] = sidecar.nice()
    seen = {"races": gpu.races, "threads": gpu.threads, "contexts": gpu.contexts, "operators": operators}
    seen["log"] = log.getvalue()
    return {**counts, **seen, "others_rows": others_rows, **_doctor._errors_of(model), **swarm.finish()}


@pytest.fixture(scope="module")
def peers(tmp_path_factory):
    """One peer has its model on the second GPU. The other has it on both, has a pool, and cannot pin in place.

    Neither reads a value in its counted steps.
    """
    first, second = places(2)
    folder = tmp_path_factory.mktemp("arrived")
    with (
        in_process(_install_and_run, train, (first, ["sim:1"], folder)) as (_, receive_first),
        in_process(_install_and_run, train, (second, ["sim:0", "sim:1"], folder)) as (_, receive_second),
    ):
        return receive_first(), receive_second()


def test_two_peers_on_gpus_learn_each_others_rows_and_change_nothing_else(peers):
    for peer in peers:
        assert (peer["complete"], peer["changed"], peer["races"]) == (True, 0, [])
        assert peer["error"] < _doctor.TOLERANCE
        # Their first gradients are equal, and have reached the host.
        assert "took the same first step" in peer["log"]
        assert faults_in(peer) == []
        assert peer["others_rows"] < 0.9 * 0.02


def test_the_sidecar_has_the_priority_of_the_loop(peers):
    # At a lower one, busy cores leave it so few syncs that the final model lacks part of the training.
    assert [peer["nice"] for peer in peers] == [os.nice(0)] * 2


def test_no_step_reads_a_value_or_waits_for_a_copy(peers):
    assert [(peer.get("reads", 0), peer.get("blocking_copies", 0)) for peer in peers] == [(0, 0)] * 2


def test_only_the_loops_thread_calls_the_driver_and_other_gpus_stay_unused(peers):
    assert (peers[0]["threads"], peers[0]["contexts"]) == ({"MainThread"}, {1})


def test_all_operators_exist_on_the_oldest_supported_pytorch(peers):
    assert peers[0]["operators"] <= PORTABLE_OPERATORS


def time_a_sync_without_streams(send):
    gpu, device = simulated_gpu.install(has_streams=False), torch.device("sim:0")
    stopwatch = _device.Stopwatch(device)
    gpu.compute(1, device)
    (step := gpu.Event()).record(gpu.current_stream(device))
    # On this clock, the step takes a second, and nothing else takes time.
    _device.time = types.SimpleNamespace(perf_counter=lambda: float(step.query()))
    with stopwatch.running():
        _device.link_to(device).download(torch.empty(3), torch.empty(3, dtype=torch.float32, device=device))
    send((step.query(), stopwatch.take()))


def test_on_a_device_without_streams_the_wait_for_the_step_is_no_pause():
    with in_process(time_a_sync_without_streams) as (_, receive):
        assert receive() == (True, 0)


def train_without_streams(send, options, folder):
    send(train(simulated_gpu.install(has_streams=False), options, ["sim:0"], folder))


def test_two_peers_without_streams_learn_each_others_rows_and_change_nothing_else(tmp_path):
    with contextlib.ExitStack() as stack:
        processes = [stack.enter_context(in_process(train_without_streams, each, tmp_path)) for each in places(2)]
        for peer in [receive() for _, receive in processes]:
            assert (peer["complete"], peer["changed"]) == (True, 0)
            assert peer["error"] < _doctor.TOLERANCE
            assert peer["others_rows"] < 0.9 * 0.02


def test_mps_gets_blocking_copies():
    assert type(_device.link_to(torch.device("mps"))) is _device.Link


@pytest.mark.parametrize("name", ["cuda", "xpu"])
def test_the_calls_of_a_side_stream_match_the_signatures_of(name):
    """ROCm uses `torch.cuda`."""
    device = torch.device(name, 0)
    module = _device.stream_module(device)
    for function in (module.Stream, module.current_stream, module.device, module.stream):
        inspect.signature(function).bind(device)
    inspect.signature(module.Event).bind(enable_timing=True)
    for method in (module.Stream.wait_stream, module.Event.record, module.Event.elapsed_time):
        inspect.signature(method).bind("self", "other")
    for method in (module.Stream.synchronize, module.Event.query, module.Event.synchronize):
        inspect.signature(method).bind("self")


def weights_of(tensors):
    model = TrackedModel(torch.nn.ParameterList(tensors), [], has_buffers=False)
    weights = TorchWeights(model, _group.Group(), [], str)
    weights.start(list(model.tensors))
    return weights


def copy_with_fault(gpu, fault):
    link = _device.SideStream
    if fault == "download does not wait":
        link.download = link._copy
    elif fault == "upload is not waited for":
        link.upload = link._copy
    elif fault == "memory is not pinned":
        stage_buffer.pin_in_place = lambda *_: True
    elif fault == "device is not set":
        gpu.device = lambda _: contextlib.nullcontext()
    weights, partition = weights_of([torch.ones(1000).to("sim:1")]), {"low": 100, "high": 200}
    weights.stages[0].reserve(100, 0)
    gpu.counts.clear()
    weights.snapshot(0, partition)
    weights.stages[0].wait()
    weights.apply(0, {"partition": partition, "pieces": []})
    found = {"race": gpu.races, "blocking copy": gpu.counts["blocking_copies"], "context": 0 in gpu.contexts}
    return [name for name, is_found in found.items() if is_found]


@pytest.mark.parametrize(
    ("fault", "findings"),
    [
        (None, []),
        ("download does not wait", ["race"]),
        ("upload is not waited for", ["race"]),
        ("memory is not pinned", ["blocking copy"]),
        ("device is not set", ["context"]),
    ],
)
def test_the_simulated_gpu_catches_planted_faults(fault, findings):
    assert on_gpu(copy_with_fault, fault) == findings


def sync_mixed_precisions(gpu):
    """Returns what the host has of a snapshot, and the weights after a step and the sidecar's answer."""
    tensors = [
        torch.full((500,), 1.5, dtype=each).to("sim:0") for each in (torch.bfloat16, torch.float32, torch.float16)
    ]
    weights, partition = weights_of(tensors), {"low": 200, "high": 1300}
    stage = weights.stages[0]
    stage.reserve(1100, 0)
    weights.snapshot(0, partition)
    stage.wait()
    halves = [stage.halves.host.view(getattr(torch, name))[low:high] for low, high, name in stage.half_runs()]
    snapshot = stage.half_runs(), stage.dense.host[:1100].tolist(), [each.tolist() for each in halves]
    stage.dense.host.fill_(-1)
    for each in [*tensors, *halves]:
        each.data.add_(2)
    weights.apply(0, {"partition": partition, "pieces": []})
    return snapshot, [value for each in tensors for value in each.tolist()], gpu.races


def test_16_bit_weights_cross_the_bus_as_16_bits_and_keep_the_steps_since_their_snapshot():
    (runs, floats, halves), weights, races = on_gpu(sync_mixed_precisions)
    assert runs == [(0, 300, "bfloat16"), (800, 1100, "float16")]
    assert (floats, halves) == ([0] * 300 + [1.5] * 500 + [0] * 300, [[1.5] * 300] * 2)
    assert (weights, races) == ([3.5] * 200 + [5.5] * 300 + [2.5] * 500 + [5.5] * 300 + [3.5] * 200, [])


def reuse_stage(gpu, second_device, has_fault):
    """A correction waits in the queue of one GPU, while the same stage takes a snapshot of another device."""
    if has_fault:
        _device.SideStream.wait_for = _device.Link.wait_for = lambda *_: None
    tensors = [torch.ones(1000).to("sim:0"), torch.full((1000,), 5.0).to(second_device)]
    weights, first, second = weights_of(tensors), {"low": 0, "high": 1000}, {"low": 1000, "high": 2000}
    for stage in weights.stages:
        stage.reserve(1000, 0)
    weights.snapshot(0, first)
    weights.stages[0].wait()
    weights.stages[0].dense.host.neg_()
    gpu.compute(0.5, torch.device("sim:0"))
    weights.snapshot(1, first)
    weights.apply(0, {"partition": first, "pieces": []})
    weights.snapshot(0, second)
    weights.stages[0].wait()
    return {*tensors[0].tolist()}, bool(gpu.races)


@pytest.mark.parametrize("second_device", ["sim:1", "cpu"])
def test_a_snapshot_does_not_overwrite_a_correction_that_another_device_has_yet_to_read(second_device):
    assert on_gpu(reuse_stage, second_device, False) == ({0.0}, False)


def test_the_simulated_gpu_catches_a_race_for_host_memory():
    assert on_gpu(reuse_stage, "sim:1", True)[1]


def pause_behind_queue(gpu):
    stopwatch, device = _device.Stopwatch(torch.device("sim:0")), torch.device("sim:0")
    gpu.compute(1, device)
    with stopwatch.running():
        time.sleep(0.01)
        gpu.compute(0.25, device)
    stopwatch.catch_up()
    return stopwatch.take()


def test_a_pause_is_the_devices_time_and_not_the_wait_for_earlier_kernels():
    assert on_gpu(pause_behind_queue) == pytest.approx(0.25)


class Launches(TorchDispatchMode):
    def __init__(self):
        super().__init__()
        self.counts = collections.Counter()

    def __torch_dispatch__(self, function, types, args=(), kwargs=None):
        result = function(*args, **(kwargs or {}))
        tensors = torch.utils._pytree.tree_leaves((args, result))
        kinds = {each.device.type for each in tensors if isinstance(each, torch.Tensor)}
        if "cuda" in kinds and function.namespace == "aten" and not function.is_view:
            self.counts["blocking" if "cpu" in kinds and args[2:] != (True,) else "launches"] += 1
        return result


class FakeStream:
    def __init__(self, device=None):
        pass

    def wait_stream(self, other):
        pass


def count_launches(send, dtype, gpus):
    torch.cuda.Stream = torch.cuda.current_stream = FakeStream
    torch.cuda.device = torch.cuda.stream = contextlib.nullcontext
    stage_buffer.pin_in_place = lambda *_: False
    torch.frombuffer = lambda words, dtype: torch.empty(len(words) // 4, dtype=dtype)
    _device.host_buffer = stage_buffer.host_buffer = lambda size, dtype, _: torch.empty(size, dtype=dtype)
    with FakeTensorMode():
        tensors = [torch.empty(1626, 2048, dtype=dtype, device=f"cuda:{k * gpus // 300}") for k in range(300)]
        weights, size = weights_of(tensors), sum(each.numel() for each in tensors)
        partition = {"low": size * 11 // 24, "high": size * 13 // 24}
        weights.stages[0].reserve(size // 12, 300 * 50_000)
        with Launches() as launches:
            weights.snapshot(0, partition)
            # The peer merges all updates into one piece per tensor, and skips the next partition.
            weights.apply(0, {"partition": partition, "pieces": [(index, 50_000) for index in range(25, 300)]})
        with pytest.raises(RuntimeError, match="device"):
            tensors[0].add_(torch.empty(1626, 2048))
    send(launches.counts)


@pytest.mark.parametrize(("dtype", "gpus"), [(torch.float32, 1), (torch.bfloat16, 2)])
def test_a_step_of_a_billion_parameters_has_few_launches_however_many_peers_send(dtype, gpus):
    # Fake tensors register a CUDA device for good. Autograd would start a thread for it, and then fail in forked tests.
    with in_process(count_launches, dtype, gpus) as (_, receive):
        counts = receive()
    # The checks of step sizes and of overwritten weights add at most 45 launches to a step.
    assert counts["launches"] <= 355
    assert counts["blocking"] == 0


def lead_beside_nccl(send, rank, store):
    dist.init_process_group("gloo", init_method=store.as_uri(), rank=rank, world_size=2)
    groups, broadcast = [], dist.broadcast_object_list
    dist.get_backend = lambda: "nccl"
    dist.broadcast_object_list = lambda objects, src, group: (groups.append(group), broadcast(objects, src, group))
    send((_group.Group().lead(lambda: "result"), [each is dist.group.WORLD for each in groups]))


def test_objects_do_not_go_through_a_group_of_gpus(tmp_path):
    with (
        in_process(lead_beside_nccl, 0, tmp_path / "store") as (_, first),
        in_process(lead_beside_nccl, 1, tmp_path / "store") as (_, second),
    ):
        assert first() == second() == ("result", [False])


def test_the_doctor_waits_for_slow_peers_but_not_for_stalled_ones(monkeypatch):
    monkeypatch.setattr(_doctor, "STALL_SECONDS", 0.01)
    slow, failed, stalled = (concurrent.futures.Future() for _ in range(3))

    class Steps:
        taken = 0

        @property
        def value(self):
            self.taken += 1
            if self.taken == 10:
                slow.set_result("trained")
            return self.taken

    assert _doctor._results_of([slow], Steps()) == ["trained"]
    none = types.SimpleNamespace(value=0)
    with pytest.raises(TimeoutError, match="neither peer has taken a step"):
        _doctor._results_of([slow, stalled], none)
    failed.set_exception(MemoryError())
    with pytest.raises(MemoryError):
        _doctor._results_of([stalled, failed], none)


def test_the_doctor_names_a_missing_device():
    command = [sys.executable, "-m", "murmuration", "doctor", "--device", "cuda", "--json"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}
    result = subprocess.run(command, env=environment, capture_output=True, text=True)
    states = {each["check"]: each["state"] for each in json.loads(result.stdout)["findings"]}
    assert (result.returncode, states) == (1, {"software": "good", "device": "bad"})


def examine_with_wrong_corrections(send):
    """The peers are forked, so that they have the fault and the smaller workload too."""
    _doctor.multiprocessing.get_context = lambda _: FORK
    _doctor.Model.SHAPES, _doctor.STEP_SECONDS = ((512, 512), (512, 64, 3, 3), (512, 512)), 0
    correct = Stage.correct
    Stage.correct = lambda self, slices: (self.dense.host[0].add_(1e-3), correct(self, slices))
    send({each["check"]: each for each in _doctor.findings("cpu")})


@streamed
def test_the_doctor_notices_ruined_weights_whose_fingerprints_are_equal():
    with in_process(examine_with_wrong_corrections) as (_, receive):
        training = receive()["training"]
    assert training["state"] == "bad"
    assert re.search(r"and [1-9]\d* others have changed$", training["found"])
