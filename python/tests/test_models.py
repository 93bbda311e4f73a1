"""Models whose tensors are shared, frozen, pruned, or laid out differently on each peer."""

from collections import OrderedDict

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


def test_peers_adopt_one_start_including_frozen_layers_and_a_channels_last_tensor_of_several_chunks():
    models = [nn.Sequential(nn.Conv2d(211, 301, 3), nn.Linear(8, 16).requires_grad_(False)) for _ in range(2)]
    models[0].to(memory_format=torch.channels_last)
    start = state_of(models[0])
    swarms = join_all(models, [sgd(model) for model in models])
    for model in models:
        assert_same_bits(model.state_dict(), start)
    finish_all(swarms)
    for model in models:
        assert_same_bits(model.state_dict(), start)


class Ensemble(nn.ModuleList):
    def forward(self, inputs):
        return sum(each(inputs) for each in self) / len(self)


def test_one_peer_prunes_its_own_replica_and_keeps_its_zeros_even_if_it_makes_them_permanent_before_finish():
    models = [Ensemble(mlp(seed) for seed in range(3)) for _ in range(2)]
    optimizers = [sgd(model) for model in models]
    dense, pruned = ([member[0] for member in model] for model in models)
    masked, early, late = pruned
    for layer in masked, early:
        prune.l1_unstructured(layer, "weight", amount=0.5)
    swarms = join_all(models, optimizers)
    in_threads(train, models, optimizers, [10, 10], range(2))
    prune.l1_unstructured(late, "weight", amount=0.5)
    masks, weights = [each.weight_mask.clone() for each in pruned], [each.weight.detach().clone() for each in dense]
    for layer in early, late:
        prune.remove(layer, "weight")
    finish_all(swarms)
    loss_of(models[1], 0)
    assert torch.equal(masked.weight_orig, dense[0].weight)
    for own, other, mask, before in zip(pruned, dense, masks, weights, strict=True):
        assert torch.equal(own.weight, other.weight * mask)
        assert other.weight.count_nonzero() == mask.numel()
        assert other.weight[mask == 0].norm() > 0.8 * before[mask == 0].norm()
