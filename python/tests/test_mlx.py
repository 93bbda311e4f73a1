"""MLX peers match the tensors of PyTorch and PEFT. test_contract.py has what all clients promise."""

import concurrent.futures

import mlx.core as mx
import numpy as np
import pytest
import torch
from mlx import nn, optimizers

import murmuration
from support import assert_agree, places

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


def test_a_layer_that_is_unfrozen_after_the_join_is_refused():
    model = nn.Sequential(nn.Linear(2, 2).freeze(), nn.Linear(2, 2))
    swarm = murmuration.mlx.join(model, optimizers.SGD(0.1))
    model.unfreeze()
    with pytest.raises(murmuration.MurmurationError, match=r"layers\.0\.weight was frozen when this peer joined"):
        swarm.step()
