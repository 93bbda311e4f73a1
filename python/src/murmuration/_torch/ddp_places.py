"""Uses the process group of a DDP job to tell its peers where to listen and whom to join."""

import contextlib
import os
import secrets
import socket
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch.distributed as dist

from .group import Group


@contextlib.contextmanager
def place_of(shard: int, is_local: bool) -> Iterator[dict[str, Any]]:
    """Yields the arguments `listen`, `join` and `key`, which are valid until the block ends. All ranks call this."""
    world = Group()
    # The other machines may know the first under any of these names. A peer tries all of them.
    names = ["127.0.0.1"] if is_local else [*_rendezvous_hosts(), world.all_gather(socket.gethostname())[0]]
    is_ipv6 = any(
        world.all_gather(not _resolve(names[0], socket.AF_INET) and bool(_resolve(names[0], socket.AF_INET6)))
    )
    if is_ipv6:
        host, firsts = "[::]", [f"[{address}]" for name in names for address in _resolve(name, socket.AF_INET6)]
    else:
        host, firsts = "127.0.0.1" if is_local else "0.0.0.0", [name for name in names if ":" not in name]
    with _reserved_port(socket.AF_INET6 if is_ipv6 else socket.AF_INET) as own, tempfile.TemporaryDirectory() as folder:
        port, key = world.all_gather((own, secrets.token_hex(32)))[0]
        Path(folder, "key").write_text(key)
        first = {"listen": f"{host}:{port}"}
        other = {"listen": f"{host}:0", "join": [f"{each}:{port}" for each in dict.fromkeys(firsts)]}
        yield {"key": Path(folder, "key"), **(first if shard == 0 else other)}


def _rendezvous_hosts() -> list[str]:
    store = dist.distributed_c10d._get_default_store()
    while hasattr(store, "underlying_store"):
        store = store.underlying_store
    return [name.strip("[]") for name in (getattr(store, "host", None), os.environ.get("MASTER_ADDR")) if name]


def _resolve(name: str, family: socket.AddressFamily) -> list[str]:
    try:
        return [str(each[4][0]) for each in socket.getaddrinfo(name, None, family, socket.SOCK_STREAM)]
    except socket.gaierror:
        return []


@contextlib.contextmanager
def _reserved_port(family: socket.AddressFamily) -> Iterator[int]:
    """Linux gives a bound port to no other socket that asks for a free one, but still lets the peer listen on it."""
    with socket.socket(family) as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("", 0))
        port = holder.getsockname()[1]
        if sys.platform != "linux":
            holder.close()
        yield port
