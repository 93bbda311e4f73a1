"""Carries tensors between the ranks. Gloo would listen on a TCP port, which other users of the machine can reach."""

import json
import secrets
import sys
import threading
from collections import Counter
from concurrent.futures import Future
from multiprocessing.connection import Client, Listener
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.distributed import Store  # type: ignore[attr-defined]

from . import trace

# A connection copies each piece that it reads, so pieces should fit into the cache.
PIECE_BYTES = 2**20

# Not a tensor, because PyTorch may abort the process if a thread calls it while Python exits.
type Message = NDArray[np.uint8]


class Mailbox:
    """Connects this rank to all others. Messages from one rank on one channel arrive in order."""

    def __init__(self, store: Store) -> None:
        self._rank, size = trace.place()
        self._connections = _connect(store, self._rank, size)
        self._send_locks = {rank: threading.Lock() for rank in self._connections}
        self._lock = threading.Lock()
        # The messages that have only arrived or are only expected, by sender, channel and number.
        self._unmatched: dict[tuple[int, str, int], Future[Message]] = {}
        self._arrived, self._expected = Counter[tuple[int, str]](), Counter[tuple[int, str]]()
        self._exited = set[int]()
        for rank in self._connections:
            threading.Thread(target=self._read, args=(rank,), daemon=True).start()

    def send(self, rank: int, channel: str, tensor: Tensor) -> None:
        """Does not wait for the receiver to expect the message."""
        message = np.empty(tensor.nbytes, np.uint8)
        decode(message, tensor).copy_(tensor.detach())
        if rank == self._rank:
            self._match(self._arrived, rank, channel).set_result(message)
            return
        with self._send_locks[rank]:
            try:
                self._connections[rank].send_bytes(json.dumps([channel, len(message)]).encode())
                for piece in _pieces(message):
                    self._connections[rank].send_bytes(piece)
            except OSError:
                raise _exit_error(rank) from None

    def expect(self, rank: int, channel: str) -> Future[Message]:
        return self._match(self._expected, rank, channel)

    def _match(self, counts: Counter[tuple[int, str]], rank: int, channel: str) -> Future[Message]:
        with self._lock:
            counts[rank, channel] += 1
            key = (rank, channel, counts[rank, channel])
            if key in self._unmatched:
                return self._unmatched.pop(key)
            message = self._unmatched[key] = Future()
            if rank in self._exited:
                message.set_exception(_exit_error(rank))
            return message

    def _read(self, rank: int) -> None:
        connection = self._connections[rank]
        try:
            while True:
                channel, size = json.loads(connection.recv_bytes())
                message = np.empty(size, np.uint8)
                for piece in _pieces(message):
                    connection.recv_bytes_into(piece)
                self._match(self._arrived, rank, channel).set_result(message)
        except (EOFError, OSError):
            with self._lock:
                self._exited.add(rank)
                for (sender, _, _), expected in self._unmatched.items():
                    if sender == rank and not expected.done():
                        expected.set_exception(_exit_error(rank))


def decode(message: Message, like: Tensor) -> Tensor:
    """Returns a view of a message, with the type and the shape of a tensor."""
    if len(message) != like.nbytes:
        problem = f"another rank has sent {len(message)} bytes for a tensor of {like.nbytes}"
        raise RuntimeError(f"{problem}; check that all ranks call the same operations, with the same shapes")
    if len(message) == 0:
        return torch.empty_like(like, device="cpu")
    return torch.frombuffer(message.data, dtype=like.dtype).view(like.shape)


def _connect(store: Store, rank: int, size: int) -> dict[int, Any]:
    """The socket is in the private folder. Windows has a named pipe instead, which only the key protects."""
    path, key = None if sys.platform == "win32" else str(trace.folder() / f"{rank}.ipc"), secrets.token_hex()
    connections: dict[int, Any] = {}
    with Listener(path, backlog=size, authkey=key.encode()) as listener:
        store.set(f"mailbox-{rank}", json.dumps([listener.address, key]))
        for lower in range(rank):
            address, its_key = json.loads(store.get(f"mailbox-{lower}"))
            connections[lower] = Client(address, authkey=its_key.encode())
            connections[lower].send_bytes(str(rank).encode())
        while len(connections) < size - 1:
            connection = listener.accept()
            connections[int(connection.recv_bytes())] = connection
    return connections


def _pieces(message: Message) -> list[memoryview]:
    return [message.data[start : start + PIECE_BYTES] for start in range(0, len(message), PIECE_BYTES)]


def _exit_error(rank: int) -> RuntimeError:
    return RuntimeError(f"rank {rank} has exited, but this rank still communicates with it")
