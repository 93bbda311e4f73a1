"""What else a site of FSDP2 ranks may do: offload, start from the meta device, train LoRA, compress, and resume."""

import pytest
import torch
import torch.distributed as dist
import torch.distributed.checkpoint as checkpoint
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import CPUOffloadPolicy, fully_shard

import murmuration
from language_model import tiny_gpt2
from support import assert_agree, faults_in, places, streamed
from test_sharded import SYMBOLS, Tiny, sharded, site, whole_state


def bytes_of(model):
    return {name: each.numpy().tobytes() for name, each in whole_state(model).items()}


def take_step(model, optimizer):
    optimizer.zero_grad()
    model(torch.randint(SYMBOLS, (32,))).backward()
    optimizer.step()


def train_from_meta_with_offload(options):
    with torch.device("meta"):
        model = Tiny()
    fully_shard(model, mesh=init_device_mesh("cpu", (2,)), offload_policy=CPUOffloadPolicy(pin_memory=False))
    with pytest.raises(murmuration.MurmurationError, match="initialize the model before joining"):
        murmuration.join(model, **options)
    # The weights of the swarm's first shard replace these.
    for each in model.to_empty(device="cpu").state_dict().values():
        each.fill_(1)
    optimizer = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], lr=0.02)
    with murmuration.join(model, optimizer, max_steps=15, **options) as swarm:
        while not swarm.done:
            take_step(model, optimizer)
    return swarm.finish(), bytes_of(model)


@streamed
def test_a_site_from_the_meta_device_with_offload_takes_all_the_shared_steps(tmp_path):
    plain, group = places(2)
    model = Tiny()
    with site(2, tmp_path, train_from_meta_with_offload, group) as results:
        summary = murmuration.join(model, max_steps=15, **plain).finish()
        summaries, states = zip(*results(), strict=True)
    assert_agree([summary, *summaries])
    assert summaries[0]["steps"] >= 30
    assert states[0] == states[1] == bytes_of(model)
    assert model(torch.arange(SYMBOLS)) < 0.5


def with_lora():
    from peft import LoraConfig, get_peft_model

    return get_peft_model(tiny_gpt2(), LoraConfig(task_type="CAUSAL_LM", r=2, fan_in_fan_out=True))


def train_lora(options):
    model = fully_shard(with_lora(), mesh=init_device_mesh("cpu", (3,)))
    optimizer = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], lr=0.02)
    with murmuration.join(model, optimizer, **options) as swarm:
        for _ in range(5):
            tokens = torch.randint(64, (2, 8))
            model(tokens, labels=tokens).loss.backward()
            optimizer.step()
    return swarm.finish(), bytes_of(model)


def test_an_adapter_trains_on_a_sharded_frozen_base(tmp_path):
    plain, group = places(2)
    model = with_lora()
    with site(3, tmp_path, train_lora, group) as results:
        summary = murmuration.join(model, **plain).finish()
        summaries, states = zip(*results(), strict=True)
    assert_agree([summary, *summaries])
    assert faults_in(summaries[0]) == []
    assert all(state == bytes_of(model) for state in states)
    assert all(each.any() for name, each in model.named_parameters() if "lora_B" in name)


def train_compressed():
    model = sharded(Tiny(), "fsdp")
    optimizer = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], lr=0.02)
    with murmuration.join(model, optimizer, max_steps=40, sparsity=0.5, bits=4) as swarm:
        while not swarm.done:
            take_step(model, optimizer)
    rows = whole_state(model)["block.0.weight"].view(64, -1)
    return (
        (rows == 0).float().mean().item(),
        max(len(row.unique()) for row in rows),
        model(torch.arange(SYMBOLS)).item(),
    )


def test_a_sharded_site_prunes_and_quantizes_its_replica(tmp_path):
    with site(2, tmp_path, train_compressed) as results:
        ((sparsity, levels, loss),) = set(results())
    assert sparsity >= 0.4
    assert levels <= 15
    assert loss < 0.5


def save_checkpoint(folder):
    model = sharded(Tiny(), "fsdp")
    optimizer = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], lr=0.02)
    swarm = murmuration.join(model, optimizer)
    for _ in range(10):
        take_step(model, optimizer)
    checkpoint.save(model.state_dict(), checkpoint_id=folder)
    swarm.leave()
    return bytes_of(model)


def resume_from_checkpoint(folder):
    model = sharded(Tiny(seed=1), "fsdp")
    checkpoint.load(model.state_dict(), checkpoint_id=folder)
    with murmuration.join(model, step=10) as swarm:
        return swarm.steps, bytes_of(model)


def test_a_site_resumes_from_its_distributed_checkpoint_with_another_number_of_ranks(tmp_path):
    with site(2, tmp_path, save_checkpoint, tmp_path / "checkpoint") as results:
        saved, _ = results()
    with site(3, tmp_path, resume_from_checkpoint, tmp_path / "checkpoint") as results:
        assert results() == [(10, saved)] * 3


def join_late(address):
    model = sharded(Tiny(seed=1), "fsdp")
    swarm = murmuration.join(model, join=address, listen="127.0.0.1:0")
    with torch.no_grad():
        loss = model(torch.arange(SYMBOLS)).item()
    swarm.leave()
    dist.barrier()
    return swarm.steps, loss


@streamed
def test_a_site_that_joins_late_gets_the_training_so_far(tmp_path):
    model = Tiny()
    optimizer = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], lr=0.02)
    (first,) = places(1)
    with murmuration.join(model, optimizer, **first) as swarm:
        for _ in range(40):
            take_step(model, optimizer)
        # A joiner gets what has been synced, and a pass may take over a hundred such short steps.
        passes = 0
        while passes < 2:
            low = swarm._syncs.plan["partition"]["low"]
            take_step(model, optimizer)
            passes += swarm._syncs.plan["partition"]["low"] < low
        with site(2, tmp_path, join_late, first["listen"]) as results:
            ((steps, loss),) = set(results())
    assert steps > 40
    assert loss < 0.5


def load_best_model(folder):
    from transformers import TrainingArguments

    from murmuration.transformers import SwarmCallback

    settings = {"load_best_model_at_end": True, "eval_strategy": "steps", "use_cpu": True}
    SwarmCallback().on_train_begin(TrainingArguments(folder, **settings), None, None, model=sharded(Tiny(), "fsdp"))


def test_load_best_model_at_end_is_refused_for_a_sharded_model(tmp_path):
    with site(2, tmp_path, load_best_model, tmp_path / "out") as results:
        assert all("best checkpoint of a sharded model" in error for error in results())
