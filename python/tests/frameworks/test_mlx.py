"""MLX peers match the tensors of PyTorch and PEFT. test_contract.py has what all clients promise."""

import concurrent.futures
import contextlib

import mlx.core as mx
import numpy as np
import pytest
import torch
from mlx import nn, optimizers
from mlx.utils import tree_flatten

import murmuration
from support import assert_agree, in_process, places

pytestmark = pytest.mark.own_process


def beside(torch_loop, mlx_loop):
    """MLX stays on this thread."""
    first, second = places(2)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        theirs = pool.submit(torch_loop, first)
        assert_agree([mlx_loop(second), theirs.result()])


def convolutional(layers):
    model = layers.Module()
    model.down, model.norm = layers.Conv2d(3, 5, (3, 2)), (layers.BatchNorm if layers is nn else layers.BatchNorm2d)(5)
    model.up, model.head = layers.ConvTranspose2d(5, 4, (2, 3)), layers.Linear(4, 2)
    return model


def test_a_convolutional_model_computes_the_same_as_that_of_a_pytorch_peer():
    ours, theirs = convolutional(nn), convolutional(torch.nn)
    images = np.random.default_rng(0).standard_normal((2, 6, 6, 3), np.float32)

    def in_pytorch():
        features = theirs.up(theirs.norm(theirs.down(torch.tensor(images).permute(0, 3, 1, 2))))
        return theirs.head(features.permute(0, 2, 3, 1))

    def torch_loop(place):
        optimizer = torch.optim.SGD(theirs.parameters(), 0.1)
        swarm = murmuration.join(theirs, optimizer, **place)
        for _ in range(5):
            in_pytorch().square().mean().backward()
            optimizer.step()
        return swarm.finish()

    beside(torch_loop, lambda place: murmuration.mlx.join(ours, optimizers.SGD(0.1), **place).finish())
    ours.eval(), theirs.eval()
    in_mlx = ours.head(ours.up(ours.norm(ours.down(mx.array(images)))))
    assert np.allclose(in_mlx, in_pytorch().detach(), atol=1e-5)


def test_a_lora_adapter_trains_together_with_that_of_peft(tmp_path):
    import peft
    import transformers
    from mlx_lm.tuner.utils import linear_to_lora_layers
    from mlx_lm.utils import load_model

    sizes = {"hidden_size": 32, "intermediate_size": 48, "num_attention_heads": 4, "num_key_value_heads": 2}
    config = transformers.LlamaConfig(vocab_size=50, num_hidden_layers=2, tie_word_embeddings=True, **sizes)
    base = transformers.LlamaForCausalLM(config)
    base.save_pretrained(tmp_path)
    theirs = peft.get_peft_model(base, peft.LoraConfig(r=4, lora_alpha=8, target_modules="all-linear"))
    ours, _ = load_model(tmp_path)
    ours.freeze()
    linear_to_lora_layers(ours, 2, {"rank": 4, "scale": 2.0, "dropout": 0.0})
    tokens = np.arange(24).reshape(2, 12)

    def loss_in_mlx(rows):
        return nn.losses.cross_entropy(ours(mx.array(rows[:, :-1])), mx.array(rows[:, 1:])).mean()

    def loss_in_pytorch(rows):
        return theirs(torch.tensor(rows), labels=torch.tensor(rows)).loss

    def torch_loop(place):
        optimizer = torch.optim.Adam(theirs.parameters(), 0.01)
        with murmuration.join(theirs, optimizer, max_steps=40, **place) as swarm:
            while not swarm.done:
                loss_in_pytorch(tokens).backward()
                optimizer.step()
                optimizer.zero_grad()
        return swarm.finish()

    def mlx_loop(place):
        optimizer = optimizers.Adam(0.01, bias_correction=True)
        with murmuration.mlx.join(ours, optimizer, max_steps=40, **place) as swarm:
            while not swarm.done:
                optimizer.update(ours, nn.value_and_grad(ours, loss_in_mlx)(tokens[:, 1:])[1])
                swarm.step()
        return swarm.finish()

    initial = loss_in_pytorch(tokens).item()
    beside(torch_loop, mlx_loop)
    assert loss_in_mlx(tokens).item() == pytest.approx(loss_in_pytorch(tokens).item(), abs=1e-4)
    assert loss_in_mlx(tokens) < initial - 0.3


def adapted(seed=0, scale=2.0, tuning=1.0, **quantization):
    from mlx_lm.tuner.lora import LoRALinear

    mx.random.seed(seed)
    model = nn.Module()
    model.layer = nn.Linear(128, 32, bias=False)
    model.layer.weight *= tuning
    weight = np.array(model.layer.weight)
    if quantization:
        nn.quantize(model, **quantization)
    model.freeze()
    model.layer = LoRALinear.from_base(model.layer, r=4, scale=scale)
    return model, weight


def adapted_by_peft(weight, alpha):
    import peft

    model = torch.nn.ModuleDict({"layer": torch.nn.Linear(128, 32, bias=False)})
    model.layer.weight.data = torch.tensor(weight)
    return peft.get_peft_model(model, peft.LoraConfig(r=4, lora_alpha=alpha, target_modules=["layer"]))


@pytest.mark.parametrize(
    ("settings", "refusal"),
    [
        ({"bits": 4}, None),
        ({"mode": "mxfp4"}, None),
        ({"scale": 20.0}, "LoRA scale of 20 here, but of 2 in the swarm"),
        ({"bits": 4, "seed": 1}, r"layer\.base_layer\.weight differs from that of the swarm"),
    ],
)
def test_the_scale_and_a_quantized_base_are_compared_with_those_of_peft(settings, refusal):
    theirs, (ours, _) = adapted_by_peft(adapted()[1], alpha=8), adapted(**settings)
    with pytest.raises(murmuration.MurmurationError, match=refusal) if refusal else contextlib.nullcontext():
        beside(
            lambda place: murmuration.join(theirs, **place).finish(),
            lambda place: murmuration.mlx.join(ours, optimizers.SGD(0.1), **place).finish(),
        )


def join_quantized(send, place, settings):
    model, _ = adapted(**settings)
    before = np.array(model.layer.linear.scales)
    try:
        with murmuration.mlx.join(model, optimizers.SGD(0.1), **place):
            pass
    except murmuration.MurmurationError as error:
        return send(str(error))
    send("kept" if np.array_equal(model.layer.linear.scales, before) else "replaced")


@pytest.mark.parametrize(("second", "outcome"), [({"bits": 8}, "kept"), ({"bits": 4, "tuning": 1.05}, "same base")])
def test_quantized_peers_keep_their_own_scales_and_refuse_another_base(second, outcome):
    with contextlib.ExitStack() as stack:
        both = zip(places(2), [{"bits": 4}, second], strict=True)
        peers = [stack.enter_context(in_process(join_quantized, *each)) for each in both]
        assert outcome in peers[1][1]()


def test_a_layer_that_is_unfrozen_after_the_join_is_refused():
    model = nn.Sequential(nn.Linear(2, 2).freeze(), nn.Linear(2, 2))
    swarm = murmuration.mlx.join(model, optimizers.SGD(0.1))
    model.unfreeze()
    with pytest.raises(murmuration.MurmurationError, match=r"layers\.0\.weight was frozen when this peer joined"):
        swarm.step()


def test_files_pass_between_mlx_and_pytorch(tmp_path):
    first, theirs, last = convolutional(nn), convolutional(torch.nn), convolutional(nn)
    first.norm.running_mean = mx.arange(5.0)
    with murmuration.mlx.join(first, optimizers.SGD(0.1)) as swarm:
        swarm.save(tmp_path / "mlx.mur")
    murmuration.load(theirs, tmp_path / "mlx.mur")
    assert np.array_equal(theirs.down.weight.data.permute(0, 2, 3, 1), first.down.weight)
    with murmuration.join(theirs) as swarm:
        swarm.save(tmp_path / "pytorch.mur")
    murmuration.mlx.load(last, tmp_path / "pytorch.mur")
    for (_, saved), (_, loaded) in zip(*(tree_flatten(each.parameters()) for each in (first, last)), strict=True):
        assert np.array_equal(saved, loaded)


def test_arrays_in_a_list_are_synced_one_by_one():
    model = nn.Module()
    model.weights = [mx.ones((2048, 2048)) for _ in range(3)]
    with murmuration.mlx.join(model, optimizers.SGD(0.1)) as swarm:
        for _ in range(4):
            model.weights = [0.999 * each for each in model.weights]
            swarm.step()
    assert all(np.allclose(each, 0.999**4, atol=1e-3) for each in model.weights)


def test_a_streamed_sync_copies_an_array_only_once():
    model = nn.Embedding(4096, 4096)
    with murmuration.mlx.join(model, optimizers.SGD(0.1)) as swarm:
        mx.reset_peak_memory()
        before = mx.get_active_memory()
        while swarm._syncs.streamed_entries < model.weight.size // 2:
            model.weight = 0.999 * model.weight
            swarm.step()
        assert mx.get_peak_memory() - before < 1.3 * model.weight.nbytes


def test_with_max_steps_the_optimizers_own_schedule_follows_the_swarm():
    model, optimizer = nn.Linear(2, 2), optimizers.SGD(optimizers.linear_schedule(1.0, 0.0, 10))
    with murmuration.mlx.join(model, optimizer, max_steps=10) as swarm:
        for _ in range(3):
            optimizer.update(model, {"bias": mx.ones(2) / 100})
        swarm.step()
        assert optimizer.learning_rate.item() == pytest.approx(0.9)
    optimizer.update(model, {"bias": mx.ones(2)})
    assert optimizer.learning_rate.item() == pytest.approx(0.7)


def fine_tune(send, place, folder, max_steps):
    from mlx_lm.tuner.trainer import TrainingArgs

    mx.disable_compile()
    model, path = nn.Sequential(nn.Embedding(16, 16), nn.Linear(16, 16)), folder / f"{place.get('shard')}.safetensors"
    data = [([(first + index) % 16 for index in range(8)], 0) for first in range(64)]
    args = TrainingArgs(iters=80, max_seq_length=8, adapter_file=path, grad_accumulation_steps=2, val_batches=1)
    summary = murmuration.mlx_lm.train(model, optimizers.Adam(0.03), data, data, args, max_steps=max_steps, **place)
    model.load_weights(str(path))
    send((summary, np.array(model(mx.arange(15)))))


@pytest.mark.parametrize("max_steps", [None, 40])
def test_the_trainer_of_mlx_lm_saves_the_shared_weights(max_steps, tmp_path):
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(in_process(fine_tune, each, tmp_path, max_steps)) for each in places(2)]
        summaries, logits = zip(*(receive() for _, receive in peers))
    assert_agree(summaries)
    assert max_steps or [each["steps"] for each in summaries] == [40, 40]
    assert np.array_equal(*logits)
    assert logits[0].argmax(1).tolist() == list(range(1, 16))
