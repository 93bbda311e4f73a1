import copy
import json
import subprocess
import zlib

import pytest
import torch
from torch import nn

import murmuration
from support import (
    FORK,
    ROOT,
    assert_same_bits,
    finish_all,
    in_process,
    in_threads,
    join_all,
    places,
    state_of,
)

STEPS = 400


def convnet(dtype=torch.float32):
    torch.manual_seed(0)
    convolutions = (nn.Conv2d(3, 16, 3), nn.BatchNorm2d(16), nn.ReLU(), nn.Conv2d(16, 16, 3), nn.ReLU())
    model = nn.Sequential(*convolutions, nn.Flatten(), nn.Linear(256, 32), nn.ReLU(), nn.Linear(32, 1))
    return model.to(dtype)


def loss_of(model, seed):
    inputs = torch.randn(16, 3, 8, 8, generator=torch.Generator().manual_seed(seed))
    outputs = model(inputs.to(model[0].weight.dtype)).float()
    return nn.functional.mse_loss(outputs[:, 0], 8 * inputs[:, 0].mean((1, 2)))


def train(model, optimizer, swarm):
    while not swarm.done:
        optimizer.zero_grad()
        loss_of(model, 1000 * swarm.shard + swarm.steps).backward()
        optimizer.step()


def compressed_alone(model, **options):
    """Compresses a model at once, in a run whose only step changes nothing."""
    with murmuration.join(model, max_steps=1, **options) as swarm:
        swarm.step()
    return swarm


def murmur(*arguments):
    command = ["node", ROOT / "dist/bin/murmur.js", *arguments]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def zeros(tensor):
    return (tensor == 0).float().mean().item()


def test_peers_with_different_replicas_share_one_sum(tmp_path):
    models = [convnet(dtype) for dtype in (torch.float32, torch.bfloat16, torch.float32)]
    forms = [{"sparsity": 0.8, "bits": 4}, {"sparsity": "2:4", "bits": 8}, {}]
    optimizers = [torch.optim.SGD(model.parameters(), lr=0.02) for model in models]
    swarms = join_all(models, optimizers, [place | form | {"max_steps": 240} for place, form in zip(places(3), forms)])
    in_threads(train, models, optimizers, swarms)
    summaries = finish_all(swarms)
    sparse, paired, dense = models

    assert [each["replica_fingerprint"] == each["fingerprint"] for each in summaries] == [False, False, True]
    assert 0.79 < zeros(torch.cat([sparse[3].weight.flatten(), sparse[6].weight.flatten()])) < 0.82
    assert max(len(group.unique()) for group in sparse[6].weight.view(-1, 128)) <= 15
    for weight in (paired[3].weight, paired[6].weight):
        assert (weight.unflatten(1, (-1, 4)) != 0).sum(2).max() == 2
    assert zeros(dense[6].weight) == 0
    # The first layer, norms, biases and small tensors are spared, but each replica fine-tunes them and its statistics.
    for name in ("0.weight", "1.weight", "6.bias", "8.weight"):
        spared = sparse.get_parameter(name)
        assert zeros(spared) == 0 and len(spared.unique()) > 0.9 * spared.numel()
    assert not torch.equal(sparse[1].running_mean, dense[1].running_mean)
    assert all(loss_of(model, 99_999) < loss_of(convnet(), 99_999) / 2 for model in models)

    sizes = []
    for model, swarm in zip(models, swarms):
        swarm.save(file := tmp_path / "replica.mur")
        murmuration.load(loaded := convnet(model[0].weight.dtype), file)
        assert_same_bits(state_of(loaded), state_of(model))
        sizes.append(file.stat().st_size)
    assert sizes[0] < sizes[2] / 7
    assert sizes[1] < sizes[2] / 3


@pytest.fixture(scope="module")
def pruned_convnet():
    model = convnet()
    compressed_alone(model, sparsity=0.8)
    return model


@pytest.mark.parametrize(("dense_step", "is_dense"), [(160, True), (100, False)])
def test_a_checkpoint_of_a_replica_yields_to_a_recent_dense_one(dense_step, is_dense):
    models = [convnet(), convnet()]
    # The steps since the last sync have moved the pruned weights away from zero.
    models[0][6].weight.data[:, ::2] = 1e-4
    expected = state_of(models[is_dense])
    own = [{"sparsity": 0.5, "step": 300}, {"step": dense_step}]
    join_all(models, [None, None], [{**a, **b, "max_steps": STEPS} for a, b in zip(places(2), own, strict=True)])
    assert_same_bits(state_of(models[1]), expected)


@pytest.mark.parametrize("step", [0, 300])
def test_pruned_weights_do_not_replace_dense_ones(step, pruned_convnet):
    models, (first, second) = [copy.deepcopy(pruned_convnet), convnet()], places(2)

    def join_pruned():
        with pytest.raises(murmuration.MurmurationError, match="its weights are already pruned"):
            murmuration.join(models[0], sparsity=0.8, step=step, max_steps=STEPS, **first)

    in_threads(lambda join: join(), [join_pruned, lambda: murmuration.join(models[1], max_steps=STEPS, **second)])
    assert_same_bits(state_of(models[1]), state_of(convnet()))


@pytest.mark.parametrize("case", ["same weights", "same sparsity", "no sparsity", "sparse init", "zero init"])
def test_sparse_weights_are_accepted_if_they_prune_no_other_peer(case):
    models = [convnet(), convnet()]
    for model in models if case == "sparse init" else models[:1]:
        for weight in (model[3].weight, model[6].weight):
            weight.data *= torch.rand(weight.shape) < (0 if case == "zero init" else 0.15)
    if case == "same weights":
        models[1] = copy.deepcopy(models[0])
    forms = [{} if case == "no sparsity" else {"sparsity": 0.8}, {"sparsity": 0.8} if case == "same sparsity" else {}]
    expected = state_of(models[case == "sparse init"])
    join_all(models, [None, None], [{**a, **b, "max_steps": STEPS} for a, b in zip(places(2), forms, strict=True)])
    for model in models:
        assert_same_bits(state_of(model), expected)


def test_a_run_that_is_stopped_before_its_compression_stays_dense():
    model = convnet()
    with murmuration.join(model, max_steps=STEPS, sparsity=0.95, bits=4) as swarm:
        swarm.step()
        swarm.stop()
    summary = swarm.finish()
    assert "COMPRESSION_UNFINISHED" in summary["warnings"]
    assert summary["replica_fingerprint"] == summary["fingerprint"]
    assert_same_bits(state_of(model), state_of(convnet()))


def test_include_and_exclude_choose_the_tensors():
    model = convnet()
    compressed_alone(model, sparsity=0.5, bits=2, include="0.weight", exclude=["3.*"])
    assert [len(model[index].weight.unique()) <= 5 for index in (0, 3, 6)] == [True, False, True]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"sparsity": 90}, "sparsity.*from 0 to below 1.*got 90"),
        ({"sparsity": "1:4"}, 'sparsity.*"2:4"'),
        ({"bits": 16}, "bits.*8.*got 16"),
        ({"bits": 4, "group_size": 32}, "32 does not divide the 144 weights per output of 3.weight"),
        ({"sparsity": "2:4", "include": "0.weight"}, "multiple of 4 input channels, but 0.weight has 3"),
        ({"bits": 4, "exclude": "head.*"}, "matches no trainable tensor"),
        ({"sparsity": 0.5, "pruner": "movement"}, "pruner: expected one of"),
        ({"bits": 4, "max_steps": None}, "max_steps: is needed"),
    ],
)
def test_join_rejects_what_it_cannot_do(options, message):
    with pytest.raises(murmuration.MurmurationError, match=message) as raised:
        murmuration.join(convnet(), **{"max_steps": 10, **options})
    assert raised.value.code == "CONFIG_INVALID"


def test_load_leaves_the_model_untouched_unless_the_file_fits(tmp_path):
    swarm = compressed_alone(convnet(), bits=4)
    swarm.save(file := tmp_path / "model.mur")
    with pytest.raises(murmuration.MurmurationError, match="cannot write"):
        swarm.save(file / "below-a-file.mur")
    with pytest.raises(murmuration.MurmurationError, match=r"8.bias is missing here, but \[1\] in"):
        murmuration.load(convnet()[:8], file)
    model, content = convnet(), file.read_bytes()
    # The checksum is right, but the last tensor is cut short.
    malformed = content[:-9] + zlib.crc32(content[:-9]).to_bytes(4, "big")
    cases = [(content[:-9], "checksum"), (content[:-9] + b"?" * 9, "checksum"), (b"PK", "swarm.save")]
    for damaged, message in [*cases, (malformed, "model.mur")]:
        file.write_bytes(damaged)
        with pytest.raises(murmuration.MurmurationError, match=message):
            murmuration.load(model, file)
    assert_same_bits(state_of(model), state_of(convnet()))


def test_the_released_file_loads():
    model = nn.Sequential(nn.Linear(32, 32), nn.BatchNorm1d(32))
    murmuration.load(model, ROOT / "test/released/mur-4/replica.mur")
    assert 0.5 <= zeros(model[0].weight) < 0.52
    assert torch.equal(model[0].bias, torch.arange(32.0))


def llama(seed=0):
    from transformers import LlamaConfig, LlamaForCausalLM

    torch.manual_seed(seed)
    sizes = {"hidden_size": 100, "intermediate_size": 256, "head_dim": 16, "num_attention_heads": 2, "vocab_size": 64}
    return LlamaForCausalLM(LlamaConfig(**sizes, num_hidden_layers=1, tie_word_embeddings=True))


@pytest.mark.parametrize(
    ("dtype", "options"), [(torch.float32, {"bits": 4}), (torch.bfloat16, {"bits": 8, "sparsity": "2:4"})]
)
@pytest.mark.frameworks
def test_an_export_loads_in_compressed_tensors_without_further_loss(tmp_path, dtype, options):
    from safetensors.torch import load_file
    from transformers import AutoModelForCausalLM

    model = llama().to(dtype).eval()
    compressed_alone(model, **options).save(file := tmp_path / "model.mur")
    assert "integer, " in murmur("inspect", file)
    murmur("export", file, "--to", "safetensors", "--out", tmp_path / "plain.safetensors")
    assert_same_bits(load_file(tmp_path / "plain.safetensors"), state_of(model))

    model.config.save_pretrained(folder := tmp_path / "packed")
    murmur("export", file, "--to", "compressed-tensors", "--out", folder)
    assert sum(name.endswith("weight_packed") for name in load_file(folder / "model.safetensors")) == 7
    loaded = AutoModelForCausalLM.from_pretrained(folder, dtype=dtype)
    loaded(torch.arange(16)[None])
    weights = dict(model.named_parameters())
    assert_same_bits(
        {name: loaded.get_parameter(name).data for name in weights}, {n: w.data for n, w in weights.items()}
    )


@pytest.mark.frameworks
@pytest.mark.parametrize("kind", ["t5", "mixtral"])
def test_an_export_keeps_the_config_and_lists_the_spared_layers(kind, tmp_path):
    import transformers

    tokens = {"input_ids": torch.arange(16)[None]}
    if kind == "t5":
        config = transformers.T5Config(vocab_size=64, d_model=128, d_ff=256, num_layers=1, num_heads=2)
        model = transformers.T5ForConditionalGeneration(config).eval()
        tokens["decoder_input_ids"] = tokens["input_ids"]
    else:
        heads = {"num_attention_heads": 2, "num_key_value_heads": 2, "num_local_experts": 2, "num_hidden_layers": 1}
        config = transformers.MixtralConfig(vocab_size=64, hidden_size=128, intermediate_size=256, **heads)
        model = transformers.MixtralForCausalLM(config).eval()
    compressed_alone(model, bits=4, exclude="lm_head.*" if kind == "mixtral" else None).save(tmp_path / "model.mur")
    config.save_pretrained(tmp_path)
    before = (tmp_path / "config.json").read_text()
    murmur("export", tmp_path / "model.mur", "--to", "compressed-tensors", "--out", tmp_path)
    after = (tmp_path / "config.json").read_text()
    assert after.startswith(before.removesuffix("\n}\n"))
    quantization = json.loads(after)["quantization_config"]
    targets = {name for group in quantization["config_groups"].values() for name in group["targets"]}
    linear = {name for name, each in model.named_modules() if isinstance(each, nn.Linear)}
    assert "lm_head" in linear - targets <= set(quantization["ignore"])
    assert torch.equal(type(model).from_pretrained(tmp_path)(**tokens).logits, model(**tokens).logits)


def run_trainer(send, folder):
    from transformers import Trainer, TrainingArguments

    from murmuration.transformers import SwarmCallback

    model, rows = llama(), torch.arange(64).view(8, 8)
    settings = TrainingArguments(folder, max_steps=20, save_strategy="no", report_to=[], disable_tqdm=True)
    callback = SwarmCallback(max_steps="auto", sparsity="2:4")
    data = [{"input_ids": row, "labels": row} for row in rows]
    Trainer(model=model, args=settings, train_dataset=data, callbacks=[callback]).train()
    send((zeros(model.model.layers[0].mlp.up_proj.weight), zeros(model.lm_head.weight), callback.summary["warnings"]))


@pytest.mark.frameworks
def test_a_callback_takes_the_same_options(tmp_path):
    with in_process(run_trainer, tmp_path, context=FORK) as (_, receive):
        assert receive() == (0.5, 0, [])


def adapted(base, bits):
    """Adds a trainable layer to a frozen one."""
    from bitsandbytes.nn import Linear4bit, Linear8bitLt

    frozen = copy.deepcopy(base).to(torch.bfloat16)
    if bits == 8:
        frozen = Linear8bitLt(256, 256, bias=False, has_fp16_weights=False)
        frozen.load_state_dict(base.state_dict())
        frozen = frozen.to("cpu")
        assert frozen.weight.dtype == torch.int8
    if bits == 4:
        frozen = Linear4bit(256, 256, bias=False, quant_type="nf4")
        frozen.load_state_dict(base.state_dict())
        frozen = frozen.to("cpu")
        assert frozen.weight.dtype == torch.uint8
    return nn.Sequential(frozen.requires_grad_(False), nn.Linear(256, 1))


@pytest.mark.parametrize(("bits", "is_same"), [((4, 16), True), ((16, 4), False), ((8, 16), True), ((8, 16), False)])
def test_a_quantized_base_is_compared_with_one_in_bfloat16(bits, is_same):
    torch.manual_seed(0)
    bases = [nn.Linear(256, 256, bias=False) for _ in range(2)]
    models = [adapted(bases[0 if is_same else shard], bits[shard]) for shard in range(2)]
    if is_same:
        swarms = join_all(models, [None, None])
        if bits[0] == 8:
            # This moves the scales from the weight to its layer.
            models[0][0](torch.ones(1, 256))
        finish_all(swarms)
    else:
        with pytest.raises(murmuration.MurmurationError, match=r"0\.weight differs from that of the swarm"):
            join_all(models, [None, None])
