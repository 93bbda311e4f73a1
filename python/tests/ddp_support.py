"""Runs the ranks of a DDP job in processes of their own."""

import contextlib
import datetime
import os
import tempfile
from pathlib import Path

import torch.distributed as dist

from murmuration._torch import ddp
from support import TIMEOUT, in_process


def in_group(size, function, *arguments, machines=None, timeout=TIMEOUT):
    """Returns the result of `function(rank, *arguments)` for each rank. `machines` has the machine of each rank."""
    with group_of(size, function, *arguments, machines=machines, timeout=timeout) as ranks:
        return [receive() for _, receive in ranks]


@contextlib.contextmanager
def group_of(size, function, *arguments, machines=None, timeout=TIMEOUT):
    """Yields the process of each rank, and a function that receives its result."""
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        options = {"init_method": Path(folder, "store").as_uri(), "timeout": datetime.timedelta(seconds=timeout)}
        yield [
            stack.enter_context(in_process(_run_rank, rank, size, options, machines, function, *arguments))
            for rank in range(size)
        ]


def _run_rank(send, rank, size, options, machines, function, *arguments):
    if machines is not None:
        ddp.machine_id = lambda: str(machines[rank])
        os.environ["MASTER_ADDR"] = "127.0.0.1"
    dist.init_process_group("gloo", rank=rank, world_size=size, **options)
    send(function(rank, *arguments))


def weights_of(model):
    return [each.tolist() for each in model.parameters()]
