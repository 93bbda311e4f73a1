"""Sites that partition their model with DeepSpeed ZeRO."""

import importlib
import os

import pytest
import torch

import murmuration
import test_sharded
from language_model import tiny_gpt2
from support import FORK, assert_agree, assert_same_bits, places, state_of, streamed
from test_sharded import STEPS, SYMBOLS, Tiny, launcher_variables, train_peer

pytestmark = pytest.mark.own_process


def site(*arguments):
    """DeepSpeed takes seconds to import, so the ranks are forked from a process that has done that."""
    os.environ["DS_ACCELERATOR"] = "cpu"
    importlib.import_module("deepspeed")
    return test_sharded.site(*arguments, context=FORK)


def import_deepspeed():
    os.environ.update(launcher_variables())
    import deepspeed

    # DeepSpeed would take minutes to compile its collectives for shared memory.
    deepspeed.ops.__compatible_ops__["deepspeed_shm_comm"] = False
    return deepspeed


def train_with_zero(stage, precision, options, file):
    deepspeed = import_deepspeed()
    model = Tiny(seed=options.get("shard", 0))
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


@streamed
def test_a_site_of_zero_3_and_a_plain_peer_end_with_one_model(tmp_path):
    plain, zero = places(2)
    with site(2, tmp_path, train_with_zero, 3, torch.float32, zero, tmp_path / "model.mur") as results:
        summaries, losses, states = zip(train_peer(None, plain), *results(), strict=True)
    assert_agree(summaries)
    assert all(state.items() <= states[0].items() for state in states)
    assert max(losses) < 0.5


def resume_with_zero(folder):
    """Returns this rank's sums of the second moments after `join` and after three steps, for two runs of each stage."""
    deepspeed, sums = import_deepspeed(), []
    for stage in 2, 2, 3, 3:
        model = Tiny()
        adam = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad])
        config = {"train_micro_batch_size_per_gpu": 32, "zero_optimization": {"stage": stage}}
        engine, *_ = deepspeed.initialize(model=model, optimizer=adam, config=config)
        swarm = murmuration.join(engine, state=folder / str(stage))
        for steps in 0, 3:
            for _ in range(steps):
                engine.backward(engine(torch.randint(SYMBOLS, (32,))))
                engine.step()
            sums.append(sum(float(each["exp_avg_sq"].sum()) for each in adam.state.values()))
        swarm._flush()
        swarm.leave()
    return sums


def test_each_rank_resumes_with_its_partition_of_the_optimizer_state(tmp_path):
    with site(2, tmp_path, resume_with_zero, tmp_path) as results:
        for sums in results():
            assert sums[2] == sums[1] > sums[0] == 0
            assert sums[6] == sums[5] > sums[4] == 0


def test_zero_1_and_2_sync_their_master_weights(tmp_path):
    first, second = places(2)
    with (
        site(2, tmp_path, train_with_zero, 1, torch.bfloat16, first, tmp_path / "1.mur") as of_first,
        site(2, tmp_path, train_with_zero, 2, torch.bfloat16, second, tmp_path / "2.mur") as of_second,
    ):
        summaries, losses, states = zip(*of_first(), *of_second(), strict=True)
    assert_agree(summaries)
    assert all(state == states[0] for state in states)
    assert max(losses) < 0.5
    murmuration.load(masters := Tiny(), tmp_path / "2.mur")
    rounded = masters.embedding.weight.detach().bfloat16().float()
    assert rounded.numpy().tobytes() == states[0]["embedding.weight"]
    assert not torch.equal(rounded, masters.embedding.weight)


def config_of(stage):
    return {"train_micro_batch_size_per_gpu": 2, "zero_optimization": {"stage": stage}}


def train_with_trainer(stage, options, folder):
    deepspeed = import_deepspeed()
    from transformers import Trainer, TrainingArguments

    from murmuration.transformers import SwarmCallback

    settings = {"max_steps": 8, "per_device_train_batch_size": 2, "learning_rate": 0.01, "save_steps": 4}
    args = TrainingArguments(folder, deepspeed=config_of(stage), disable_tqdm=True, optim="adamw_torch", **settings)
    model, callback = tiny_gpt2(), SwarmCallback(**options)
    samples = [{"input_ids": [index] * 8, "labels": [index] * 8} for index in range(64)]
    Trainer(model, args, train_dataset=samples, callbacks=[callback]).train()
    return callback.summary, weights_of(deepspeed, model)


def train_with_accelerate(stage, options, folder):
    deepspeed = import_deepspeed()
    from accelerate import Accelerator, DeepSpeedPlugin

    accelerator = Accelerator(deepspeed_plugin=DeepSpeedPlugin(hf_ds_config=config_of(stage)))
    module = tiny_gpt2()
    model, optimizer = accelerator.prepare(module, torch.optim.AdamW(module.parameters(), lr=0.01))
    with murmuration.join(model, optimizer, **options) as swarm:
        for _ in range(8):
            tokens = torch.randint(64, (2, 8))
            accelerator.backward(model(tokens, labels=tokens).loss)
            optimizer.step()
    return swarm.finish(), weights_of(deepspeed, module)


def weights_of(deepspeed, model):
    with deepspeed.zero.GatheredParameters(list(model.parameters())):
        return {name: each.data.numpy().tobytes() for name, each in model.named_parameters()}


@pytest.mark.parametrize(("train", "stage"), [(train_with_trainer, 3), (train_with_accelerate, 2)])
def test_the_trainer_and_accelerate_run_a_site_of_zero(train, stage, tmp_path):
    plain, group = places(2)
    model = tiny_gpt2()
    with site(2, tmp_path, train, stage, group, tmp_path / "out") as results:
        summary = murmuration.join(model, **plain).finish()
        summaries, states = zip(*results(), strict=True)
    assert_agree([summary, *summaries])
    assert summaries[0]["steps"] == 8
    assert states[0] == states[1] == {name: each.data.numpy().tobytes() for name, each in model.named_parameters()}
    assert not torch.equal(model.lm_head.weight, tiny_gpt2().lm_head.weight)


def join_unsupported(kind):
    deepspeed = import_deepspeed()
    from deepspeed.moe.layer import MoE

    deepspeed.init_distributed("gloo")
    torch.manual_seed(torch.distributed.get_rank())
    model = torch.nn.Sequential(torch.nn.Linear(4, 4))
    if kind == "experts":
        model.append(MoE(4, torch.nn.Linear(4, 4), num_experts=2, ep_size=2))
    config = config_of(2) if kind == "experts" else {**config_of(0), "bf16": {"enabled": True}}
    config["optimizer"] = {"type": "AdamW", "params": {"torch_adam": True}}
    engine, *_ = deepspeed.initialize(model=model, model_parameters=list(model.parameters()), config=config)
    before = state_of(model)
    with pytest.raises(murmuration.MurmurationError) as caught:
        murmuration.join(engine, peers=1)
    assert_same_bits(state_of(model), before)
    return str(caught.value)


def join_both_unsupported():
    return join_unsupported("stage 0"), join_unsupported("experts")


def test_an_engine_that_cannot_be_synced_is_refused_and_keeps_its_weights(tmp_path):
    with site(2, tmp_path, join_both_unsupported) as results:
        for of_stage_0, of_experts in results():
            assert "ZeRO stage to 1" in of_stage_0
            assert "differs between the ranks" in of_experts
