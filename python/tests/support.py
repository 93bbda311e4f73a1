"""Tiny models, and peers that run in threads or processes on loopback."""

import contextlib
import functools
import gc
import itertools
import json
import multiprocessing
import os
import queue
import socket
import threading
import time
from pathlib import Path

import pytest
import torch
from torch import nn

import murmuration

ROOT = Path(__file__).parents[2]
ANY_PORT = "127.0.0.1:0"
# Only a test that hangs takes this long.
TIMEOUT = 120
# If this is set, a sidecar streams any model, in passes of eight steps whatever the machine's load.
PINNED_PLAN = "_MURMUR_PINNED_PLAN"
# Each pytest worker has its own ports, below those of jobs and those that the system hands out to other sockets.
_ports = itertools.count(7_000 + 1_000 * int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:]))

# A framework's import creates a million objects, which the garbage collector would traverse again and again. In a
# forked process, that would also copy their pages.
gc.freeze()
gc.set_threshold(100_000)

# New processes are forked from one that has imported the frameworks. See `PRELOADED` in conftest.py.
processes = multiprocessing.get_context("forkserver")
# Trainers keep global state, so each needs a process. Forking this one saves importing their packages.
FORK = multiprocessing.get_context("fork")


streamed = pytest.mark.usefixtures("pinned_plan")
whole_and_streamed = pytest.mark.usefixtures("is_streamed")


def mlp(seed=0, hidden=None):
    torch.manual_seed(seed)
    # A partition needs a few hundred entries, or its update has no room for any.
    hidden = hidden or (256 if os.environ.get(PINNED_PLAN) else 16)
    return nn.Sequential(nn.Linear(8, hidden), nn.Tanh(), nn.Linear(hidden, 1))


def sgd(model, lr=0.05):
    return torch.optim.SGD(model.parameters(), lr=lr)


def loss_of(model, seed):
    """Returns the loss on one batch of a regression task."""
    inputs = torch.randn(32, 8, generator=torch.Generator().manual_seed(seed))
    outputs = model(inputs.to(next(model.parameters()).dtype))
    return nn.functional.mse_loss(outputs.float(), inputs[:, :1] - inputs[:, 1:2])


def train(model, optimizer, steps, shard=0):
    for step in range(steps):
        optimizer.zero_grad()
        loss_of(model, 1000 * shard + step).backward()
        optimizer.step()


def state_of(model):
    return {name: tensor.clone() for name, tensor in model.state_dict().items()}


def assert_same_bits(actual, expected):
    def bits(state):
        return {name: tensor.contiguous().view(-1).view(torch.uint8) for name, tensor in state.items()}

    torch.testing.assert_close(bits(actual), bits(expected), rtol=0, atol=0)


def assert_agree(summaries):
    assert all(summary["complete"] for summary in summaries)
    assert len({summary["fingerprint"] for summary in summaries}) == 1


def free_port():
    for port in _ports:
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port


def places(peers):
    """Returns the options of `join` for each peer of a new swarm."""
    first = f"127.0.0.1:{free_port()}"
    others = [{"peers": peers, "shard": shard, "listen": ANY_PORT, "join": first} for shard in range(1, peers)]
    return [{"peers": peers, "listen": first}, *others]


def write_key(path, digit):
    path.write_text(f"/key/swarm/psk/1.0.0/\n/base16/\n{digit * 64}")
    return path


def events_in(path, kind):
    events = [json.loads(line) for line in path.read_text().splitlines()]
    return [event for event in events if event.get("type") == kind]


def wait_until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.02)


def in_threads(function, *arguments):
    """Like `map`, with a thread for each call. Raises the first error without waiting for the other calls."""
    outcomes = queue.Queue()

    def run(index, call):
        try:
            outcomes.put((index, function(*call), None))
        except BaseException as error:
            outcomes.put((index, None, error))

    calls = list(zip(*arguments, strict=True))
    for index, call in enumerate(calls):
        threading.Thread(target=run, args=(index, call), daemon=True).start()
    results = [None] * len(calls)
    for _ in calls:
        index, results[index], error = outcomes.get(timeout=TIMEOUT)
        if error is not None:
            raise error
    return results


def join_all(models, optimizers, options=None):
    options = options or places(len(models))
    return in_threads(lambda model, opt, place: murmuration.join(model, opt, **place), models, optimizers, options)


def finish_all(swarms):
    summaries = in_threads(murmuration.Swarm.finish, swarms)
    assert_agree(summaries)
    return summaries


def train_together(models, optimizers, steps=20):
    swarms = join_all(models, optimizers)
    in_threads(lambda model, opt, swarm: train(model, opt, steps, swarm.shard), models, optimizers, swarms)
    return finish_all(swarms)


@contextlib.contextmanager
def in_process(function, *arguments, context=processes):
    """Runs `function(send, *arguments)` in a process. Yields the process and a function that receives what it sends."""
    reader, writer = context.Pipe(duplex=False)
    process = context.Process(target=with_current_plan(function), args=(writer.send, *arguments))
    process.start()
    writer.close()

    def receive(timeout=TIMEOUT):
        assert reader.poll(timeout), "timed out"
        return reader.recv()

    try:
        yield process, receive
    finally:
        process.kill()
        process.join()


def with_current_plan(function):
    """A fork server passes on the environment that it has started with, so the plan travels with the function."""
    return functools.partial(_run_with_plan, os.environ.get(PINNED_PLAN, ""), function)


def _run_with_plan(plan, function, /, *arguments, **keywords):
    os.environ[PINNED_PLAN] = plan
    return function(*arguments, **keywords)


def in_two_processes(function, *arguments):
    """Runs `function(send, place, *arguments)` as both peers of a swarm, and returns what each sends."""
    first, second = places(2)
    with (
        in_process(function, first, *arguments, context=FORK) as (_, receive_first),
        in_process(function, second, *arguments, context=FORK) as (_, receive_second),
    ):
        return receive_first(), receive_second()


def faults_in(summary):
    """Returns the warnings apart from those about speed, which a streamed toy model earns on a slow or busy machine."""
    return [code for code in summary["warnings"] if code not in ("SLOWER_THAN_ONE_MACHINE", "SIDECAR_TOO_SLOW")]


def outcome_of(run):
    """Returns the warnings of the summary that `run` returns, or the message of its refusal."""
    try:
        return run()["warnings"]
    except murmuration.MurmurationError as error:
        if error.code != "CONFIG_INVALID":
            raise
        return str(error)
