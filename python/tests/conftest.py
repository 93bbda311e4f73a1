import concurrent.futures
import inspect
import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
import torch

from journal import Journal
from murmuration._core import live_swarms
from support import PINNED_PLAN, processes, with_current_plan

# Each of these takes seconds to import, so the fork server imports it once for all processes.
PRELOADED = ["torch", "torch._dynamo", "pytest"]
PRELOADED_IF_USED = [
    "torch.distributed.fsdp",
    "transformers.trainer",
    "transformers.models.gpt2.modeling_gpt2",
    "lightning",
    "jax",
    "optax",
    "flax.nnx",
]

os.environ["HF_HUB_OFFLINE"] = "1"
os.environ["CUDA_VISIBLE_DEVICES"] = ""
os.environ["OMP_NUM_THREADS"] = "1"
os.environ["KERAS_BACKEND"] = "jax"
os.environ["XLA_FLAGS"] = "--xla_force_host_platform_device_count=2"
# The models are so small that optimizing their steps would take longer than running them.
os.environ["JAX_DISABLE_MOST_OPTIMIZATIONS"] = "1"
torch.set_num_threads(1)

# The tests must not join the run of a launcher that started them.
for name in list(os.environ):
    if name.startswith(("MURMUR_", "SLURM_", "OMPI_", "PMI_")) or name in ("RANK", "JOB_COMPLETION_INDEX"):
        del os.environ[name]


@pytest.fixture(autouse=True)
def _close_sidecars():
    """Ends the peers that a failed test has left behind."""
    yield
    for swarm in list(live_swarms._live):
        swarm.leave()


@pytest.fixture
def pinned_plan(monkeypatch):
    monkeypatch.setenv(PINNED_PLAN, "1")


@pytest.fixture(params=[False, True], ids=["whole", "streamed"])
def is_streamed(request):
    if request.param:
        request.getfixturevalue("pinned_plan")
    return request.param


@pytest.fixture(scope="module")
def own_process():
    with concurrent.futures.ProcessPoolExecutor(1, processes) as pool:
        yield pool


@pytest.fixture(scope="session")
def python():
    """A command that runs a script or `-c` code like `sys.executable`, but has imported PyTorch already."""
    # The path of a socket must be short.
    with tempfile.TemporaryDirectory() as folder:
        arguments = [str(Path(__file__).with_name("warm_python.py")), f"{folder}/socket"]
        command = Path(folder, "python")
        command.write_text(f'#!/bin/sh\nexec {shlex.join([sys.executable, "-S", *arguments])} "$@"\n')
        command.chmod(0o700)
        with subprocess.Popen([sys.executable, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            assert server.stdout.readline() == b"ready\n"
            yield str(command)
            server.kill()


def pytest_pyfunc_call(pyfuncitem):
    if pyfuncitem.get_closest_marker("own_process") is None:
        return None
    arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(pyfuncitem.obj).parameters}
    pyfuncitem.funcargs["own_process"].submit(with_current_plan(pyfuncitem.obj), **arguments).result()
    return True


def pytest_addoption(parser):
    parser.addoption("--allow-skips", action="store_true", help="skip the tests that this machine cannot run")


def pytest_configure(config):
    if path := os.environ.get("TEST_JOURNAL"):
        config.pluginmanager.register(Journal(Path(path), is_worker=hasattr(config, "workerinput")))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.skipped and not item.config.getoption("allow_skips"):
        report.outcome, report.longrepr = "failed", f"{report.longrepr[2]}; pass --allow-skips to accept that"
    return report


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if item.path.parent.name == "frameworks":
            item.add_marker("frameworks")
        if item.get_closest_marker("own_process") is not None and "own_process" not in item.fixturenames:
            item.fixturenames.append("own_process")


def pytest_collection_finish():
    processes.set_forkserver_preload(PRELOADED + [name for name in PRELOADED_IF_USED if name in sys.modules])
