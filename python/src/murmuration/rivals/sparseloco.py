"""SparseLoCo (Sarfi et al., 2025): local steps, and then the top-k of a decaying residual, with two bits per value."""

import torch
import torch.distributed as dist
from torch import Tensor, nn

from murmuration.rivals import Strategy, flatten, overwrite, pack, unpack

# Each chunk of this many entries has its own top-k.
CHUNK = 4096


class SparseLoCo(Strategy):
    shared: Tensor

    def __init__(
        self,
        model: nn.Module,
        local_steps: int = 15,
        density: float = 1 / 32,
        outer_lr: float = 0.8,
        momentum: float = 0.95,
    ) -> None:
        super().__init__(model)
        self.local_steps, self.outer_lr, self.momentum, self.has_progress = local_steps, outer_lr, momentum, False
        self.kept = min(CHUNK, max(2, round(density * CHUNK)))
        self.shared = flatten(self.parameters)
        self.residual = self.shared.new_zeros(-(-len(self.shared) // CHUNK), CHUNK)

    def after_step(self, step: int) -> None:
        self.has_progress = True
        if step % self.local_steps == 0:
            self.sync()

    def finish(self) -> None:
        if self.has_progress:
            self.sync()

    def sync(self) -> None:
        size = len(self.shared)
        self.residual *= self.momentum
        self.residual.view(-1)[:size] += flatten(self.parameters) - self.shared
        own = encode(self.residual, self.kept)
        messages = [torch.empty_like(own) for _ in range(dist.get_world_size())]
        dist.all_gather(messages, own)
        updates = torch.stack([decode(each, self.kept) for each in messages])
        self.residual -= updates[dist.get_rank()]
        # An entry is the mean over the peers that have sent it.
        self.shared += self.outer_lr * (updates.sum(0) / updates.count_nonzero(0).clamp(min=1)).flatten()[:size]
        overwrite(self.parameters, self.shared)
        self.has_progress = False


def encode(chunks: Tensor, kept: int) -> Tensor:
    """Returns a row of bytes for each chunk: two magnitudes, the values, and their indices in Elias-Fano code."""
    sizes, indices = chunks.abs().topk(kept)
    levels = torch.stack([half.mean(1) for half in sizes.tensor_split(2, 1)], 1).bfloat16()
    indices, ranks = indices.sort()
    low = _low_bits(kept)
    codes = (indices % 2**low) * 4 + 2 * (chunks.gather(1, indices) < 0) + (ranks >= (kept + 1) // 2)
    marks = indices.new_zeros(len(chunks), kept + (CHUNK >> low))
    marks.scatter_(1, (indices >> low) + torch.arange(kept, device=chunks.device), 1)
    return torch.cat([levels.view(torch.uint8), pack(codes, low + 2), pack(marks, 1)], 1)


def decode(rows: Tensor, kept: int) -> Tensor:
    low = _low_bits(kept)
    levels, codes, marks = rows.tensor_split([4, 4 + -(-kept * (low + 2) // 8)], 1)
    codes = unpack(codes, low + 2, kept)
    high = unpack(marks, 1, kept + (CHUNK >> low)).nonzero()[:, 1].view(-1, kept) - torch.arange(
        kept, device=rows.device
    )
    values = levels.clone(memory_format=torch.contiguous_format).view(torch.bfloat16).float().gather(1, codes & 1)
    return values.new_zeros(len(rows), CHUNK).scatter(1, (high << low) + (codes >> 2), values * (1 - (codes & 2)))


def _low_bits(kept: int) -> int:
    return (CHUNK // kept).bit_length() - 1
