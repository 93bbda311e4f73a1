"""Tensors reach a `.mur` file straight from their memory or through a staging vector, with the same result."""

import pytest
import torch
from torch import nn

import murmuration
from murmuration._torch import model_file
from support import ROOT


def network(seed):
    torch.manual_seed(seed)
    # The convolution is longer than a staging vector, and no multiple of it.
    return nn.Sequential(nn.Conv2d(180, 180, 3), nn.BatchNorm2d(180))


def test_the_layout_and_the_dtype_in_memory_do_not_matter(tmp_path):
    model = network(0)
    model_file.save(model, plain := tmp_path / "plain.mur", "", {})
    model_file.save(network(0).to(memory_format=torch.channels_last), strided := tmp_path / "strided.mur", "", {})
    assert plain.read_bytes() == strided.read_bytes()
    for loaded in (network(1), network(1).to(memory_format=torch.channels_last), network(1).double()):
        murmuration.load(loaded, plain)
        torch.testing.assert_close(loaded.state_dict(), model.state_dict(), rtol=0, atol=0, check_dtype=False)


def test_a_built_in_model_is_refused_with_the_way_to_use_it():
    with pytest.raises(murmuration.MurmurationError, match=r"built-in trainer.*; use murmur predict"):
        murmuration.load(nn.Linear(1, 1), ROOT / "test/released/mur-scales/0.mur")
