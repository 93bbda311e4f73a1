"""The messages of the rivals decode to what their papers describe."""

import pytest
import torch

from murmuration.rivals import diloco, pack, sparseloco, unpack


@pytest.mark.parametrize("bits", [1, 2, 3, 7, 13])
def test_packed_numbers_take_their_bits_and_come_back(bits):
    codes = torch.randint(2**bits, (3, 37), generator=torch.Generator().manual_seed(bits))
    packed = pack(codes, bits)
    assert packed.nbytes == 3 * -(-37 * bits // 8)
    assert torch.equal(unpack(packed, bits, 37), codes)


@pytest.mark.parametrize("kept", [2, 37, 128, 3000, 4096])
def test_sparseloco_sends_the_top_k_with_two_magnitudes(kept):
    chunks = torch.randn(3, sparseloco.CHUNK, generator=torch.Generator().manual_seed(kept))
    sizes, indices = chunks.abs().topk(kept)
    levels = torch.cat([half.mean(1, keepdim=True).expand_as(half) for half in sizes.tensor_split(2, 1)], 1)
    expected = torch.zeros_like(chunks).scatter(1, indices, levels.bfloat16() * chunks.gather(1, indices).sign())
    assert torch.equal(sparseloco.decode(sparseloco.encode(chunks, kept), kept), expected)


def test_an_entry_of_sparseloco_takes_nine_bits_at_its_default_density():
    assert sparseloco.encode(torch.zeros(1, sparseloco.CHUNK), 128).nbytes == 4 + 128 * 9 // 8


@pytest.mark.parametrize("bits", [2, 4, 8])
def test_diloco_rounds_to_the_nearest_level_and_keeps_zeros(bits):
    blocks = torch.randn(3, diloco.BLOCK, generator=torch.Generator().manual_seed(bits)) * torch.tensor(
        [[1], [1e-6], [0]]
    )
    rows = diloco.quantize(blocks, bits)
    steps = blocks.abs().amax(1, keepdim=True) / (2 ** (bits - 1) - 1)
    assert rows.nbytes == 3 * (2 + diloco.BLOCK * bits // 8)
    assert ((diloco.dequantize(rows, bits) - blocks).abs() <= 0.51 * steps).all()
