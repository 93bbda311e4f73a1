"""The methods of a process group that the simulator can time, and the bytes that each moves."""

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

Description = dict[str, Any]


def _bytes(tensors: Any) -> int:
    if not isinstance(tensors, Tensor):
        return sum(map(_bytes, tensors))
    if tensors.is_sparse:
        raise refusal("an operation on a sparse tensor", "send its indices and values as dense tensors")
    return tensors.nbytes


def root_of(options: Any) -> int:
    return int(options if isinstance(options, int) else options.rootRank)


def rows_by_rank(tensor: Tensor, splits: list[int], size: int) -> list[Tensor]:
    return list(torch.split(tensor, splits) if splits else tensor.tensor_split(size))


def _all_reduce(_: int, tensors: Any, *__: Any) -> Description:
    return {"name": "all_reduce", "bytes": _bytes(tensors)}


def _all_gather(_: int, __: Any, inputs: Any, *___: Any) -> Description:
    return {"name": "all_gather", "bytes": _bytes(inputs)}


def _reduce_scatter(_: int, __: Any, inputs: Any, *___: Any) -> Description:
    return {"name": "reduce_scatter", "bytes": _bytes(inputs)}


def _all_to_all_single(size: int, _: Tensor, tensor: Tensor, __: Any, splits: list[int], *___: Any) -> Description:
    return {"name": "all_to_all", "parts": list(map(_bytes, rows_by_rank(tensor, splits, size)))}


def _rooted(name: str, position: int) -> Callable[..., Description]:
    """`position` is that of the argument with the tensors of one rank. The options are the last one."""
    return lambda _, *arguments: {"name": name, "bytes": _bytes(arguments[position]), "root": root_of(arguments[-1])}


def _paired(name: str) -> Callable[..., Description]:
    return lambda _, tensors, peer, tag: {"name": name, "bytes": _bytes(tensors), "peer": peer, "tag": tag}


# Each takes the size of the group and the method's arguments. Some methods have another name in older versions.
TIMED: dict[str, Callable[..., Description]] = {
    "allreduce": _all_reduce,
    "allreduce_coalesced": _all_reduce,
    "allgather": _all_gather,
    "allgather_coalesced": _all_gather,
    "all_gather_single": _all_gather,
    "all_gather_single_coalesced": _all_gather,
    "_allgather_base": _all_gather,
    "allgather_into_tensor_coalesced": _all_gather,
    "reduce_scatter": _reduce_scatter,
    "reduce_scatter_single": _reduce_scatter,
    "reduce_scatter_single_coalesced": _reduce_scatter,
    "_reduce_scatter_base": _reduce_scatter,
    "reduce_scatter_tensor_coalesced": _reduce_scatter,
    "alltoall": lambda _, __, inputs, *___: {"name": "all_to_all", "parts": list(map(_bytes, inputs))},
    "all_to_all_single": _all_to_all_single,
    "alltoall_base": _all_to_all_single,
    "broadcast": _rooted("broadcast", 0),
    "reduce": _rooted("reduce", 0),
    "gather": _rooted("gather", 1),
    "gather_single": _rooted("gather", 1),
    "scatter": _rooted("scatter", 0),
    "barrier": lambda *_: {"name": "barrier"},
    "send": _paired("send"),
    "recv": _paired("recv"),
}

# The name that a script knows each by, and what it can do instead.
REFUSED = {
    "recv_anysource": ("recv without src", "name the sender, because the order of arrival is not known while it runs"),
    "monitored_barrier": ("monitored_barrier", "use barrier"),
    "split_group": ("split_group", "use new_group"),
    "_start_coalescing": ("a coalescing manager", "call the operations one by one"),
    "new_window": ("one-sided communication", "use send and recv"),
}


def refusal(operation: str, hint: str) -> NotImplementedError:
    return NotImplementedError(f"Murmuration's simulator cannot time {operation}; {hint}")
