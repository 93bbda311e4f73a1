"""Each backend changes an array exactly as NumPy would change its shared layout."""

import importlib

import ml_dtypes
import numpy as np
import pytest
import torch

from murmuration._arrays import tensor as _tensor
from murmuration._arrays.backend import Naming
from murmuration._arrays.split import split
from murmuration._core.share import Splitter

pytestmark = pytest.mark.own_process

DTYPES = {"float32": np.float32, "float16": np.float16, "bfloat16": ml_dtypes.bfloat16}


def backend_and_array(framework, values, dtype):
    framework, _, placement = framework.partition(" ")
    module = importlib.import_module(f"murmuration._arrays.{framework}_backend")
    backend = getattr(module, f"{framework.title()}Backend")()
    if framework == "torch":
        return backend, torch.tensor(np.array(values, order="F" if placement else "C")).to(getattr(torch, dtype))
    if placement:
        import jax

        axis = next((index for index, side in enumerate(values.shape) if side % 2 == 0), None)
        spec = jax.P() if axis is None else jax.P(*[None] * axis, "x")
        return backend, jax.device_put(
            values.astype(DTYPES[dtype]), jax.NamedSharding(jax.make_mesh((2,), ("x",)), spec)
        )
    library = importlib.import_module("jax.numpy" if framework == "jax" else "mlx.core")
    return backend, library.array(values).astype(getattr(library, dtype))


@pytest.mark.parametrize("framework", ["jax", "jax sharded", "mlx", "torch", "torch strided"])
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


def test_a_look_at_one_share_keeps_it_paired_with_the_other():
    splitter = Splitter(split, 0, 2)
    x, y = (splitter.split(each, (), 0) for each in (np.arange(40).reshape(20, 2), np.arange(20)))
    epochs = set()
    for _ in range(3):
        np.bincount(y), np.iterable(x)
        assert np.array_equal(np.array(x)[:, 0], 2 * np.array(y))
        assert all(row[0] == 2 * label for row, label in zip(x, y))
        epochs.add(tuple(y))
    assert (len(epochs), x.shape) == (3, (10, 2))


@pytest.mark.parametrize("library", ["numpy", "jax.numpy", "mlx.core", "torch"])
def test_arrays_that_are_split_together_keep_their_types(library):
    array, splitter = importlib.import_module(library).arange(20), Splitter(split, 0, 2)
    x, y = splitter.split(array, [list(range(20))], 3)
    assert type(x) is type(array)
    assert x.tolist() == y == splitter.split(range(20), [3], 0)[:]
    with pytest.raises(ValueError, match="one length"):
        splitter.split(array, [array[1:]], 0)
    with pytest.raises(TypeError, match=r"swarm\.split\(x, y\)"):
        splitter.split((array[:, None], array), (), 0)
