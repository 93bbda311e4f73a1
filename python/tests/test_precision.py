"""Rounding is never published, and weights that nobody changed keep their bits."""

import torch
from torch import nn

import murmuration
from support import assert_same_bits, finish_all, join_all, loss_of, mlp, sgd, state_of, train_together

HALVES = [torch.bfloat16, torch.float16]


def holding(values):
    return nn.ParameterDict({"weight": nn.Parameter(values.clone())})


def test_low_precision_peers_get_torchs_rounding_and_never_publish_it():
    torch.manual_seed(0)
    # Magnitudes down to the subnormal numbers of float16, and exact ties for both formats.
    ties = 1 + torch.arange(64) * 2.0**-11
    values = torch.cat([torch.randn(4000) * torch.logspace(-9, 3, 4000), ties, -ties, torch.arange(8) * 2.0**-25])
    dtypes = [torch.float32, *HALVES]
    models = [holding(values.to(dtype)) for dtype in dtypes]
    optimizers = [sgd(model, lr=0) for model in models]
    swarms = join_all(models, optimizers)

    def assert_unchanged():
        for model, dtype in zip(models, dtypes, strict=True):
            assert torch.equal(model["weight"], values.to(dtype))

    for _ in range(10):
        for model, optimizer in zip(models, optimizers, strict=True):
            model["weight"].grad = torch.ones_like(model["weight"])
            optimizer.step()
        assert_unchanged()
    assert all(summary["syncs"] > 0 for summary in finish_all(swarms))
    # If the sidecar rounded differently from PyTorch, the difference would have reached the float32 peer as a step.
    assert_unchanged()


def test_peers_of_different_precisions_share_one_model():
    models = [mlp(), *(mlp().to(dtype) for dtype in HALVES)]
    before = loss_of(models[0], 0).item()
    train_together(models, [sgd(model) for model in models], steps=40)
    for model, dtype in zip(models[1:], HALVES, strict=True):
        assert_same_bits(model.state_dict(), {name: each.to(dtype) for name, each in models[0].state_dict().items()})
    assert loss_of(models[0], 0) < before / 4


def test_huge_and_tiny_weights_survive_bit_for_bit():
    torch.manual_seed(0)
    # More values than the transfer buffer holds at once.
    values = torch.cat([1000 * torch.randn(600_000), 1e-9 * torch.randn(600_000), torch.tensor([-0.0, 1e-42])])
    models = [holding(values), holding(torch.zeros_like(values))]
    finish_all(join_all(models, [sgd(model) for model in models]))
    for model in models:
        assert_same_bits(model.state_dict(), {"weight": values})


def test_complex_weights_and_integer_buffers_survive():
    model = holding(torch.randn(5, dtype=torch.complex64))
    model.register_buffer("counts", torch.tensor([-1, 2**62 + 1, 0x7FA00001]))
    model.register_buffer("mask", torch.tensor([True, False]))
    before = state_of(model)
    murmuration.join(model, sgd(model)).finish()
    assert_same_bits(model.state_dict(), before)
