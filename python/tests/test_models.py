"""Models whose tensors are shared, frozen, pruned, or laid out differently on each peer."""

from collections import OrderedDict

import pytest
import torch
from torch import nn
from torch.nn.utils import prune

from support import (
    assert_same_bits,
    finish_all,
    in_threads,
    join_all,
    loss_of,
    mlp,
    sgd,
    state_of,
    train,
    train_together,
)


class Tied(nn.Module):
    def __init__(self, order):
        super().__init__()
        for name in order:
            self.add_module(name, nn.Linear(8, 1 if name == "head" else 8))
        self.second.weight = self.first.weight

    def forward(self, inputs):
        return self.head(self.second(self.first(inputs).tanh()))


def cnn(seed):
    torch.manual_seed(seed)
    layers = OrderedDict(
        image=nn.Unflatten(1, (2, 2, 2)),
        conv=nn.Conv2d(2, 6, 3, padding=1),
        norm=nn.BatchNorm2d(6),
        flatten=nn.Flatten(),
        head=nn.Linear(24, 1),
    )
    return nn.Sequential(layers)


def test_tied_weights_in_a_different_order():
    models = [Tied(["first", "second", "head"]), Tied(["head", "second", "first"])]
    before = state_of(models[0])
    train_together(models, [sgd(model) for model in models])
    assert_same_bits(models[0].state_dict(), models[1].state_dict())
    assert all(model.first.weight is model.second.weight for model in models)
    assert not torch.equal(models[0].first.weight, before["first.weight"])


def test_batch_norm_and_channels_last_end_with_equal_state_dicts():
    models = [cnn(0), cnn(1).to(memory_format=torch.channels_last)]
    train_together(models, [sgd(model, lr=0.01) for model in models])
    assert_same_bits(models[0].state_dict(), models[1].state_dict())
    assert models[1].norm.num_batches_tracked == 20
    assert models[1].conv.weight.is_contiguous(memory_format=torch.channels_last)


def test_a_channels_last_tensor_that_spans_several_chunks():
    models = [nn.Conv2d(211, 301, 3), nn.Conv2d(211, 301, 3)]
    for model in models:
        model.to(memory_format=torch.channels_last)
    models[1].weight.data = models[1].weight.data.contiguous()
    before = state_of(models[0])
    finish_all(join_all(models, [sgd(model) for model in models]))
    for model in models:
        assert_same_bits(model.state_dict(), before)


def test_different_seeds_adopt_one_start_including_frozen_layers():
    models = [mlp(seed) for seed in range(2)]
    for model in models:
        model[0].requires_grad_(False)
    start = state_of(models[0])
    swarms = join_all(models, [sgd(model) for model in models])
    for model in models:
        assert_same_bits(model.state_dict(), start)
    finish_all(swarms)


def test_one_peer_prunes_its_own_replica():
    dense, pruned = models = [mlp(), mlp()]
    prune.l1_unstructured(pruned[0], "weight", amount=0.5)
    mask = pruned[0].weight_mask.clone()
    train_together(models, [sgd(model) for model in models])
    loss_of(pruned, 0)
    assert torch.equal(pruned[0].weight_orig, dense[0].weight)
    assert torch.equal(pruned[0].weight, dense[0].weight * mask)
    assert dense[0].weight.count_nonzero() == mask.numel()


@pytest.mark.parametrize("prunes_first", [True, False])
def test_pruning_that_is_made_permanent_before_finish_keeps_its_zeros(prunes_first):
    dense, pruned = models = [mlp(), mlp()]
    optimizers = [sgd(model) for model in models]
    if prunes_first:
        prune.l1_unstructured(pruned[0], "weight", amount=0.5)
    swarms = join_all(models, optimizers)
    in_threads(train, models, optimizers, [10, 10], range(2))
    if not prunes_first:
        prune.l1_unstructured(pruned[0], "weight", amount=0.5)
    mask, before = pruned[0].weight_mask, dense[0].weight.detach().clone()
    prune.remove(pruned[0], "weight")
    finish_all(swarms)
    assert torch.equal(pruned[0].weight, dense[0].weight * mask)
    assert dense[0].weight[mask == 0].norm() > 0.8 * before[mask == 0].norm()
