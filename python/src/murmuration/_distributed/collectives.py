"""What the collectives compute. The methods have the names and arguments of a process group's, and block."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import torch
from torch import Tensor
from torch.distributed import ReduceOp

from .mailbox import Mailbox, decode
from .operations import refusal, root_of, rows_by_rank

_REDUCTIONS: list[tuple[Any, Callable[..., Tensor]]] = [
    (ReduceOp.SUM, torch.add),
    (ReduceOp.AVG, torch.add),
    (ReduceOp.PRODUCT, torch.mul),
    (ReduceOp.MIN, torch.minimum),
    (ReduceOp.MAX, torch.maximum),
    (ReduceOp.BAND, torch.bitwise_and),
    (ReduceOp.BOR, torch.bitwise_or),
    (ReduceOp.BXOR, torch.bitwise_xor),
]


class Collectives:
    """Reductions go through the ranks in order, so their bits do not depend on timing."""

    def __init__(self, mailbox: Mailbox, channel: str, ranks: list[int], rank: int) -> None:
        """`ranks` are the global ranks of the group, and `rank` is this one's place among them."""
        self._mailbox, self._channel, self._ranks, self._rank = mailbox, channel, ranks, rank

    def allreduce(self, tensors: Any, options: Any = ReduceOp.SUM, *_: Any) -> None:
        for tensor in tensors_in(tensors):
            self.all_gather_single(tensor, self._reduced(self._split(tensor), options))

    def allgather(self, outputs: Any, inputs: Any, *_: Any) -> None:
        (tensor,) = tensors_in(inputs)
        self._all_gather(tensors_in(outputs), tensor)

    def allgather_coalesced(self, outputs: list[list[Tensor]], inputs: list[Tensor], *_: Any) -> None:
        for index, tensor in enumerate(inputs):
            self._all_gather([each[index] for each in outputs], tensor)

    def all_gather_single(self, outputs: Any, inputs: Any, *_: Any) -> None:
        for output, tensor in zip(tensors_in(outputs), tensors_in(inputs), strict=True):
            with self._parts_to_write(output) as parts:
                self._all_gather(parts, tensor)

    def reduce_scatter(self, outputs: Any, inputs: Any, options: Any = ReduceOp.SUM, *_: Any) -> None:
        (output,) = tensors_in(outputs)
        output.data.copy_(self._reduced(tensors_in(inputs), options).view(output.shape))

    def reduce_scatter_single(self, outputs: Any, inputs: Any, options: Any = ReduceOp.SUM, *_: Any) -> None:
        for output, tensor in zip(tensors_in(outputs), tensors_in(inputs), strict=True):
            self.reduce_scatter(output, self._split(tensor), options)

    def alltoall(self, outputs: Sequence[Tensor], inputs: Sequence[Tensor], *_: Any) -> None:
        self._send_parts(inputs)
        self._receive_parts(outputs)

    def all_to_all_single(self, output: Tensor, tensor: Tensor, received: list[int], sent: list[int], *_: Any) -> None:
        self.alltoall(rows_by_rank(output, received, len(self._ranks)), rows_by_rank(tensor, sent, len(self._ranks)))

    def broadcast(self, tensors: Any, options: Any = 0, *_: Any) -> None:
        (tensor,) = tensors_in(tensors)
        self.scatter(tensor, [tensor] * len(self._ranks), options)

    def reduce(self, tensors: Any, options: Any, operation: Any = ReduceOp.SUM, *_: Any) -> None:
        (tensor,) = tensors_in(tensors)
        reduced = self._reduced(self._split(tensor), operation if isinstance(options, int) else options)
        self.gather_single(tensor, reduced, options)

    def gather(self, outputs: Any, inputs: Any, options: Any, *_: Any) -> None:
        (tensor,) = tensors_in(inputs)
        self._mailbox.send(self._ranks[root_of(options)], self._channel, tensor)
        if self._rank == root_of(options):
            self._receive_parts(tensors_in(outputs))

    def gather_single(self, output: Tensor, tensor: Tensor, options: Any, *_: Any) -> None:
        with self._parts_to_write(output) as parts:
            self.gather(parts, tensor, options)

    def scatter(self, outputs: Any, inputs: Any, options: Any, *_: Any) -> None:
        (output,) = tensors_in(outputs)
        if self._rank == root_of(options):
            self._send_parts(tensors_in(inputs))
        output.data.copy_(self._receive(self._ranks[root_of(options)], output))

    def barrier(self, *_: Any) -> None:
        nothing = torch.empty(0)
        self._all_gather([nothing] * len(self._ranks), nothing)

    allreduce_coalesced = allreduce
    all_gather_single_coalesced = _allgather_base = allgather_into_tensor_coalesced = all_gather_single
    reduce_scatter_single_coalesced = _reduce_scatter_base = reduce_scatter_tensor_coalesced = reduce_scatter_single
    alltoall_base = all_to_all_single

    def _split(self, tensor: Tensor) -> list[Tensor]:
        return list(tensor.detach().reshape(-1).tensor_split(len(self._ranks)))

    @contextmanager
    def _parts_to_write(self, output: Tensor) -> Iterator[list[Tensor]]:
        contiguous = output.data.contiguous()
        yield self._split(contiguous)
        if not output.is_contiguous():
            output.data.copy_(contiguous)

    def _all_gather(self, outputs: Sequence[Tensor], tensor: Tensor) -> None:
        self.alltoall(outputs, [tensor] * len(self._ranks))

    def _reduced(self, parts: Sequence[Tensor], options: Any) -> Tensor:
        """Returns the reduction of the parts that the ranks have for this one."""
        operation = getattr(options, "reduceOp", options)
        combine = next((function for each, function in _REDUCTIONS if operation == each), None)
        if combine is None:
            raise refusal("a reduction with PREMUL_SUM", "multiply first, and use SUM")
        self._send_parts(parts)
        total, *others = (self._receive(rank, parts[self._rank]) for rank in self._ranks)
        for other in others:
            combine(total, other, out=total)
        return (total / len(self._ranks)).to(total.dtype) if operation == ReduceOp.AVG else total

    def _send_parts(self, parts: Sequence[Tensor]) -> None:
        for rank, part in zip(self._ranks, parts, strict=True):
            self._mailbox.send(rank, self._channel, part)

    def _receive_parts(self, outputs: Sequence[Tensor]) -> None:
        for rank, output in zip(self._ranks, outputs, strict=True):
            output.data.copy_(self._receive(rank, output))

    def _receive(self, rank: int, like: Tensor) -> Tensor:
        return decode(self._mailbox.expect(rank, self._channel).result(), like)


def tensors_in(nested: Any) -> list[Tensor]:
    """Returns the tensors in an argument, which may be one or a list of lists."""
    if isinstance(nested, list | tuple):
        return [tensor for each in nested for tensor in tensors_in(each)]
    return [nested] if isinstance(nested, Tensor) else []
