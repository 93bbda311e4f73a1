"""A budget covers all that a peer uploads."""

import shutil
import time

import torch
from torch import nn

import murmuration
from murmuration._core import node
from support import (
    ANY_PORT,
    assert_same_bits,
    finish_all,
    free_port,
    in_threads,
    join_all,
    places,
    sgd,
    state_of,
    write_key,
)

BUDGET = 50_000


def linear(seed, outputs):
    torch.manual_seed(seed)
    return nn.Linear(250, outputs)


def add_noise(model, optimizer, steps):
    """Takes steps whose updates cannot be compressed."""
    for _ in range(steps):
        model.weight.grad = torch.randn_like(model.weight)
        optimizer.step()
        time.sleep(0.05)


def test_a_relay_keeps_its_budget(tmp_path, monkeypatch):
    # A copy of the sidecar finds no WebRTC addon, and nothing listens at the announced addresses, as behind a NAT.
    for name in ("sidecar.mjs", "serve-client.cjs"):
        shutil.copy(node.SCRIPTS / name, tmp_path)
    monkeypatch.setattr(node, "SCRIPTS", tmp_path)
    host = f"127.0.0.1:{free_port()}"
    hidden = {"listen": ANY_PORT, "announce": f"127.0.0.1:{free_port()}", "join": host, "relay": host}
    shared = {"peers": 3, "key": write_key(tmp_path / "swarm.key", "1")}
    options = [{"listen": host, "budget": BUDGET}, hidden, hidden]
    models = [linear(0, 100) for _ in options]
    for model in models:
        model.register_buffer("statistics", torch.zeros(BUDGET // 4))
    optimizers = [sgd(model) for model in models]
    start = time.monotonic()
    swarms = join_all(models, optimizers, [{**shared, **each, "shard": shard} for shard, each in enumerate(options)])
    for model in models:
        model.statistics.normal_()
    # The relay trains least, so one of the others copies the buffers of the third through it.
    in_threads(add_noise, models, optimizers, [1, 30, 30])
    summaries = finish_all(swarms)
    assert summaries[0]["bytes_sent"] < 1.1 * BUDGET * (time.monotonic() - start)
    for model in models[1:]:
        assert_same_bits(state_of(model), state_of(models[0]))


def test_a_late_joiner_gets_in_within_the_budget():
    budget = 12 * BUDGET
    first, second = places(2)
    models = [linear(seed, 1000) for seed in range(2)]
    optimizers = [sgd(model) for model in models]
    swarms = [murmuration.join(models[0], optimizers[0], **{**first, "peers": 1}, budget=budget)]
    start = time.monotonic()
    swarms.append(murmuration.join(models[1], optimizers[1], **second))
    in_threads(add_noise, models, optimizers, [2, 2])
    sent = finish_all(swarms)[0]["bytes_sent"]
    assert 4 * models[0].weight.numel() < sent < 1.1 * budget * (time.monotonic() - start)
    assert_same_bits(state_of(models[1]), state_of(models[0]))
