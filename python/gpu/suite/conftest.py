"""The GPU suite. It runs on CUDA where there is one, and otherwise in a small form on the CPU."""

import contextlib
import gc
import importlib
import json
import multiprocessing
import os
import shlex
import signal
import socket
import subprocess
from pathlib import Path

import pytest
import torch

# Only a test that hangs takes this long. On a CPU, compilers share two cores with other tests.
TIMEOUT = 200 if torch.cuda.is_available() else 600

os.environ["PYTHONPATH"] = os.pathsep.join(
    filter(None, [str(Path(__file__).parents[2] / "src"), os.getenv("PYTHONPATH")])
)
os.environ.update(HF_HUB_OFFLINE="1", OMP_NUM_THREADS="1", XLA_PYTHON_CLIENT_PREALLOCATE="false")
os.environ.setdefault("TORCHINDUCTOR_COMPILE_THREADS", "2")


def pytest_addoption(parser):
    parser.addoption("--results", type=Path, metavar="FILE", help="append each test's figures there, as JSON Lines")


def pytest_xdist_auto_num_workers():
    """A test has two loops and two sidecars."""
    return min(6, max(1, len(os.sched_getaffinity(0)) // 3))


def pytest_terminal_summary(terminalreporter):
    fallback = "the CPU with smaller models, not on a GPU, because CUDA is not available"
    device = torch.cuda.get_device_name() if torch.cuda.is_available() else fallback
    terminalreporter.write_line(f"PyTorch {torch.__version__} ran on {device}.")
    for report in terminalreporter.stats.get("passed", []):
        if (figures := dict(report.user_properties)).get("adapter"):
            kind = ", a software driver and not a GPU" if figures["isSoftware"] else ""
            terminalreporter.write_line(f"WebGPU ran on {figures['adapter']}{kind}.")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if call.when == "call" and (path := item.config.getoption("results")):
        outcome = {"test": item.name, "outcome": report.outcome, "seconds": round(report.duration, 1)}
        if report.failed:
            outcome["error"] = call.excinfo.exconly()
        with path.open("a") as results:
            print(json.dumps(outcome | dict(item.user_properties)), file=results)
    return report


@pytest.fixture
def run(tmp_path):
    """Runs a command in a folder of its own, and returns its output. A failed test shows its standard error."""

    def run(*command):
        with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True, process_group=0) as process:
            try:
                output, _ = process.communicate(timeout=TIMEOUT)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        print(output)
        if process.returncode != 0:
            pytest.fail(f"exit status {process.returncode} of {shlex.join(map(str, command))}", pytrace=False)
        return output

    return run


@pytest.fixture
def reserved_port():
    """Linux gives a bound port to no other socket that asks for a free one, but still lets a peer listen on it."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


@pytest.fixture
def fork_peers(tmp_path, reserved_port):
    """Runs a function as two peers. Importing PyTorch would take longer than a small run, but CUDA cannot be forked."""

    def run_peer(function, **variables):
        # The garbage collector would copy the pages of all modules.
        gc.freeze()
        # Without xdist, PyTorch was imported before OMP_NUM_THREADS was set, and its idle threads would spin.
        torch.set_num_threads(1)
        os.chdir(tmp_path)
        os.environ.update(variables)
        function()

    def place_of(shard, are_ranks):
        if are_ranks:
            master = {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(reserved_port)}
            return {"WORLD_SIZE": "2", "RANK": shard, "LOCAL_RANK": shard, **master}
        first = f"127.0.0.1:{reserved_port}"
        addresses = {"MURMUR_LISTEN": first} if shard == "0" else {"MURMUR_LISTEN": "127.0.0.1:0", "MURMUR_JOIN": first}
        return {"MURMUR_PEERS": "2", "MURMUR_SHARD": shard, **addresses}

    def fork_peers(function, are_ranks):
        # Every optimizer imports it.
        importlib.import_module("torch._dynamo")
        fork = multiprocessing.get_context("fork")
        peers = [fork.Process(target=run_peer, args=[function], kwargs=place_of(shard, are_ranks)) for shard in "01"]
        with contextlib.ExitStack() as stack:
            for peer in peers:
                peer.start()
                stack.callback(peer.kill)
            for peer in peers:
                peer.join(TIMEOUT)
                assert peer.exitcode == 0

    return fork_peers
