"""A small classification task for a model with batch norm."""

import torch
from torch import nn

# The inputs are far from zero, so the model is useless without the statistics of its batch norm.
CENTERS = 10 + torch.randn(10, 16, generator=torch.Generator().manual_seed(0))


def samples(count, seed):
    generator = torch.Generator().manual_seed(seed)
    labels = torch.randint(10, (count,), generator=generator)
    return CENTERS[labels] + torch.randn(count, 16, generator=generator), labels


def classifier(seed=0):
    torch.manual_seed(seed)
    return nn.Sequential(nn.BatchNorm1d(16), nn.Linear(16, 32), nn.ReLU(), nn.Linear(32, 10))


def score(model):
    inputs, labels = samples(2000, 1)
    return nn.functional.cross_entropy(model.eval()(inputs), labels).item()


def assert_within_spread(model, others):
    """The loss may exceed the worst of the others by as much as they differ."""
    losses = [score(each) for each in others]
    assert score(model) <= max(losses) + (max(losses) - min(losses))
