"""Sites that partition their model with DeepSpeed ZeRO."""

import importlib.util
import os

import pytest
import torch
import torch.distributed as dist

import murmuration
from support import STREAMED, assert_agree, places
from test_sharded import STEPS, SYMBOLS, Tiny, site, train_peer

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(importlib.util.find_spec("deepspeed") is None, reason="run pip install deepspeed"),
]


def train_with_zero(stage, precision, ballast, options, file):
    os.environ.update(DS_ACCELERATOR="cpu", LOCAL_RANK=str(dist.get_rank()))
    import deepspeed

    # DeepSpeed would take minutes to compile its collectives for shared memory.
    deepspeed.ops.__compatible_ops__["deepspeed_shm_comm"] = False
    model = Tiny(ballast, seed=options.get("shard", 0))
    optimizer = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], lr=0.02)
    config = {"train_micro_batch_size_per_gpu": 32, "zero_optimization": {"stage": stage}}
    config["bf16"] = {"enabled": precision == torch.bfloat16}
    engine, *_ = deepspeed.initialize(model=model, optimizer=optimizer, config=config)
    with murmuration.join(engine, **options) as swarm:
        torch.manual_seed(swarm.shard)
        for _ in range(STEPS):
            engine.backward(engine(torch.randint(SYMBOLS, (32,))))
            engine.step()
            model.steps += 1
    swarm.save(file)
    with torch.no_grad():
        loss = engine(torch.arange(SYMBOLS)).item()
    with deepspeed.zero.GatheredParameters(list(model.parameters())):
        state = {name: each.data.float().reshape(-1).numpy().tobytes() for name, each in model.named_parameters()}
    return swarm.finish(), loss, state


def test_sites_of_fsdp2_and_zero_3_and_a_plain_peer_end_with_one_model(tmp_path):
    plain, fsdp, zero = places(3)
    with (
        site(3, tmp_path, train_peer, "fsdp", STREAMED, fsdp) as of_fsdp,
        site(2, tmp_path, train_with_zero, 3, torch.float32, STREAMED, zero, tmp_path / "model.mur") as of_zero,
    ):
        summaries, losses, states = zip(train_peer(None, STREAMED, plain), *of_fsdp(), *of_zero(), strict=True)
    assert_agree(summaries)
    assert not any("WEIGHTS_UNCHANGED" in summary["warnings"] for summary in summaries)
    assert all(state.items() <= states[0].items() for state in states)
    assert max(losses) < 0.5


def test_zero_1_and_2_sync_their_master_weights(tmp_path):
    first, second = places(2)
    with (
        site(2, tmp_path, train_with_zero, 1, torch.bfloat16, 0, first, tmp_path / "1.mur") as of_first,
        site(2, tmp_path, train_with_zero, 2, torch.bfloat16, 0, second, tmp_path / "2.mur") as of_second,
    ):
        summaries, losses, states = zip(*of_first(), *of_second(), strict=True)
    assert_agree(summaries)
    assert all(state == states[0] for state in states)
    assert max(losses) < 0.5
    murmuration.load(masters := Tiny(), tmp_path / "2.mur")
    rounded = masters.embedding.weight.detach().bfloat16().float()
    assert rounded.numpy().tobytes() == states[0]["embedding.weight"]
    assert not torch.equal(rounded, masters.embedding.weight)
