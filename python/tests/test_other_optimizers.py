"""Low-bit optimizers."""

import io
import math

import pytest
import torch
from torch import nn

import murmuration
from murmuration._torch.optimizer_state import OptimizerState


def low_bit_optimizer(name, parameters):
    if name.startswith("torchao"):
        import torchao.optim as package
    else:
        import bitsandbytes.optim as package
    return getattr(package, name.partition(".")[2])(parameters, lr=1e-3)


@pytest.mark.parametrize("name", ["torchao.AdamW8bit", "torchao.AdamW4bit", "bnb.AdamW8bit", "bnb.AdamW32bit"])
def test_a_low_bit_optimizer_loses_its_momentum_after_a_discarded_step(name):
    torch.manual_seed(0)
    model = nn.Linear(128, 64, bias=False)
    optimizer = low_bit_optimizer(name, model.parameters())

    def step(rate, scale=1.0):
        before = model.weight.detach().clone()
        optimizer.zero_grad()
        inputs = torch.randn(32, 128)
        (scale * (model(inputs) - inputs[:, :64]).square().mean()).backward()
        group = optimizer.param_groups[0]
        group["lr"] = group["lr"].fill_(rate) if torch.is_tensor(group["lr"]) else rate
        with torch.compiler.set_stance("force_eager"):
            optimizer.step()
        return (model.weight - before).norm().item()

    with murmuration.join(model, optimizer) as swarm:
        usual = [step(1e-3) for _ in range(70)][-1]
        step(2.0)
        while swarm._syncs.unsynced_steps > 0:
            step(1e-3)
        # Without a gradient, only momentum could move the weights.
        assert step(1e-3, scale=0) < 0.1 * usual
        assert all(math.isfinite(step(1e-3)) for _ in range(5))
    assert swarm.finish()["warnings"] == ["UPDATE_DISCARDED"]


@pytest.mark.parametrize("name", ["torchao.AdamW8bit", "bnb.AdamW8bit"])
def test_a_low_bit_optimizer_is_saved_and_restored(name):
    models, file = [nn.Linear(128, 64, bias=False) for _ in range(2)], io.BytesIO()
    first, second = (low_bit_optimizer(name, each.parameters()) for each in models)
    state = OptimizerState(first)

    def step(model, optimizer, gradient):
        model.weight.data.zero_()
        model.weight.grad = gradient
        with torch.compiler.set_stance("force_eager"):
            optimizer.step()
        return model.weight

    step(models[0], first, torch.randn(64, 128))
    torch.save(state.state_dict(first), file)
    OptimizerState(second).load_state_dict(second, torch.load(io.BytesIO(file.getvalue()), weights_only=True))
    gradient = torch.randn(64, 128)
    assert torch.equal(step(models[0], first, gradient), step(models[1], second, gradient))
