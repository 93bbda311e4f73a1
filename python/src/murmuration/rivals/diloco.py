"""DiLoCo (Douillard et al., 2023): local steps, and then Nesterov's momentum on the mean change of the replicas.

With `bits` up to 8, the changes are quantized on their way, as in Streaming DiLoCo (Douillard et al., 2025).
"""

import torch
import torch.distributed as dist
from torch import Tensor, nn

from murmuration.rivals import Strategy, flatten, overwrite, pack, unpack

# This many values share a scale.
BLOCK = 256


class DiLoCo(Strategy):
    shared: Tensor

    def __init__(
        self, model: nn.Module, local_steps: int = 50, outer_lr: float = 0.7, momentum: float = 0.9, bits: int = 32
    ) -> None:
        super().__init__(model)
        if bits not in (*range(2, 9), 32):
            raise ValueError(f"bits must be 2 to 8, or 32, but is {bits}")
        self.local_steps, self.bits, self.has_progress = local_steps, bits, False
        self.shared = flatten(self.parameters)
        self.outer = torch.optim.SGD([self.shared], outer_lr, momentum, nesterov=momentum > 0)

    def after_step(self, step: int) -> None:
        self.has_progress = True
        if step % self.local_steps == 0:
            self.sync()

    def finish(self) -> None:
        if self.has_progress:
            self.sync()

    def sync(self) -> None:
        change = (self.shared - flatten(self.parameters)) / dist.get_world_size()
        if self.bits == 32:
            dist.all_reduce(change)
        else:
            change = quantized_all_reduce(change, self.bits)
        self.shared.grad = change
        self.outer.step()
        overwrite(self.parameters, self.shared)
        self.has_progress = False


def quantized_all_reduce(vector: Tensor, bits: int) -> Tensor:
    """Each peer sums one part in full precision, and sends that sum to the others."""
    peers = dist.get_world_size()
    parts = quantize(nn.functional.pad(vector, (0, -len(vector) % (peers * BLOCK))).view(-1, BLOCK), bits)
    received = torch.empty_like(parts)
    dist.all_to_all_single(received, parts)
    own = quantize(dequantize(received, bits).view(peers, -1, BLOCK).sum(0), bits)
    dist.all_gather(list(received.chunk(peers)), own)
    return dequantize(received, bits).flatten()[: len(vector)].to(vector.dtype)


def quantize(blocks: Tensor, bits: int) -> Tensor:
    """Returns a row of bytes for each block: its scale, and its values on a uniform grid."""
    top = 2 ** (bits - 1) - 1
    scales = (blocks.abs().amax(1, keepdim=True) / top).bfloat16()
    codes = (blocks / scales).nan_to_num().round().clamp(-top, top) + top
    return torch.cat([scales.view(torch.uint8), pack(codes, bits)], 1)


def dequantize(rows: Tensor, bits: int) -> Tensor:
    scales = rows[:, :2].clone(memory_format=torch.contiguous_format).view(torch.bfloat16).float()
    return scales * unpack(rows[:, 2:], bits, BLOCK).sub(2 ** (bits - 1) - 1)
