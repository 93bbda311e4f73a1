"""Low-bit optimizers, and the differentially private ones of Opacus."""

import math

import pytest
import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import murmuration
from support import finish_all, in_threads, join_all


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


def private(seed=0):
    """Returns what every copy of one script has after `make_private`."""
    from opacus import PrivacyEngine

    torch.manual_seed(seed)
    model = nn.Linear(20, 50)
    loader = DataLoader(TensorDataset(torch.randn(100, 20)), batch_size=10)
    return PrivacyEngine().make_private(
        module=model,
        optimizer=torch.optim.SGD(model.parameters(), 0.1),
        data_loader=loader,
        noise_multiplier=1.0,
        max_grad_norm=1.0,
    )[:2]


def noise_of_step(model, optimizer):
    torch.manual_seed(1)
    model(torch.ones(10, 20)).square().mean().backward()
    optimizer.step()
    weight = next(model.parameters())
    return (weight.grad * optimizer.expected_batch_size - weight.summed_grad).flatten()


@pytest.mark.filterwarnings("ignore:(Secure RNG|Full backward hook)")
def test_peers_with_one_seed_add_independent_noise():
    models, optimizers = zip(private(), private(), strict=True)
    swarms = join_all(models, optimizers)
    noises = torch.stack(list(map(noise_of_step, models, optimizers)))
    finish_all(swarms)
    assert noises.std(dim=1).tolist() == pytest.approx([1, 1], abs=0.15)
    assert torch.corrcoef(noises)[0, 1].abs() < 0.2


@pytest.mark.filterwarnings("ignore:(Secure RNG|Full backward hook)")
def test_a_private_optimizer_that_join_has_not_seen_is_refused_before_its_step_is_published():
    models, optimizers = zip(private(), private(), strict=True)
    swarms = join_all(models, [None, None])
    start = next(models[1].parameters()).detach().clone()
    with pytest.raises(murmuration.MurmurationError, match="pass the optimizer that it returns to join"):
        noise_of_step(models[0], optimizers[0])
    in_threads(murmuration.Swarm.finish, swarms[1:])
    assert torch.equal(next(models[1].parameters()), start)
