"""Each backend changes an array exactly as NumPy would change its shared layout."""

import importlib

import ml_dtypes
import numpy as np
import pytest
import torch

from murmuration._arrays import tensor as _tensor
from murmuration._arrays.backend import Naming
from murmuration._arrays.split import split

pytestmark = pytest.mark.own_process

DTYPES = {"float32": np.float32, "float16": np.float16, "bfloat16": ml_dtypes.bfloat16}


def backend_and_array(framework, values, dtype):
    module = importlib.import_module(f"murmuration._arrays.{framework}_backend")
    backend = getattr(module, f"{framework.title()}Backend")()
    if framework == "torch":
        return backend, torch.tensor(values).to(getattr(torch, dtype))
    library = importlib.import_module("jax.numpy" if framework == "jax" else "mlx.core")
    return backend, library.array(values).astype(getattr(library, dtype))


@pytest.mark.parametrize("framework", ["jax", "mlx", "torch"])
@pytest.mark.parametrize(
    ("shape", "axes", "dtype"),
    [
        ((), (), "float32"),
        ((1,), (0,), "float16"),
        ((700,), (0,), "bfloat16"),
        ((30, 17), (1, 0), "float32"),
        ((2, 150), (0, 1), "float16"),
        ((3, 2, 5, 21), (3, 2, 0, 1), "bfloat16"),
    ],
)
def test_reads_and_changes_match_those_of_the_transposed_array(framework, shape, axes, dtype):
    _tensor.BLOCK_VALUES, random = 64, np.random.default_rng(0)

    def rounded(values):
        return np.asarray(values, np.float32).astype(DTYPES[dtype]).astype(np.float32)

    initial = rounded(random.standard_normal(shape))
    backend, array = backend_and_array(framework, initial, dtype)
    tensor = _tensor.SharedTensor(backend, "w", array, "trainable", Naming("w", axes))
    expected = initial.transpose(axes).flatten()
    for _ in range(10):
        low, high = sorted(random.choice(tensor.size + 1, 2, replace=False).tolist())
        snapshot = tensor.read(low, high)
        before, change = expected[low:high].copy(), random.standard_normal(high - low, np.float32)
        tensor.add(low, change)
        expected[low:high] = rounded(before + change)
        positions = random.choice(tensor.size, high - low, replace=False).astype(np.int32)
        tensor.add_entries(positions, rounded(change))
        expected[positions] = rounded(expected[positions] + rounded(change))
        assert np.array_equal(np.concatenate([part() for part in snapshot]), before)
        assert np.array_equal(tensor.to_host(), expected)
        assert np.array_equal(tensor.take(positions)(), expected[positions])
    tensor.from_host(initial.transpose(axes).flatten())
    assert np.array_equal(backend.to_host(tensor.array), initial)
    assert _tensor.format_of(tensor.array) == (shape, dtype)


@pytest.mark.parametrize("library", ["numpy", "jax.numpy", "mlx.core"])
def test_the_share_of_an_array_is_that_of_a_pytorch_peer_and_can_be_sliced(library):
    array = importlib.import_module(library).arange(20)
    share, others = split(array, 0, 2, 7), split(torch.utils.data.TensorDataset(torch.arange(20)), 1, 2, 7)
    for _ in range(2):
        own = [int(each) for each in share]
        assert sorted([*own, *(int(each) for (each,) in others)]) == list(range(20))
        assert share[2:5].tolist() == share[np.array([2, 3, 4])].tolist() == own[2:5]
        assert type(share[:]) is type(array)


def test_the_shares_of_a_stream_rotate():
    share = split({0: 0, 1: 1, 2: 2}.keys(), 1, 2, 0)
    assert [list(share), list(share), list(split(iter(range(5)), 1, 2, 0))] == [[1], [0, 2], [1, 3]]
