"""Copies tensors to and from the peer process, through a small buffer in shared memory."""

from __future__ import annotations

import math
import mmap
from collections.abc import Iterator, Sequence
from typing import Any

import torch
from torch import Tensor

from ._model import ModelTensor
from ._sidecar import Sidecar


class Transfer:
    """Moves lists of tensors in chunks. Several chunks are in flight, so that both processes work at once."""

    def __init__(self, sidecar: Sidecar, opening: dict[str, Any]) -> None:
        self._sidecar = sidecar
        self._chunk: int = opening["chunkValues"]
        with open(opening["buffer"], "r+b") as file:
            memory = mmap.mmap(file.fileno(), 0)
        self._slots = torch.frombuffer(memory, dtype=torch.float32).view(-1, self._chunk)

    def upload(self, region: str, tensors: Sequence[ModelTensor]) -> None:
        chunks = list(self._chunks([_as_words(each.data) for each in tensors]))
        for index, pieces in enumerate(chunks):
            if index >= len(self._slots):
                self._sidecar.receive()
            for staged, piece in self._staged(index, pieces):
                staged.copy_(piece)
            self._send("upload", region, index, pieces)
        for _ in chunks[: len(self._slots)]:
            self._sidecar.receive()

    def download(self, region: str, tensors: Sequence[ModelTensor]) -> None:
        words = [_as_words(each.data) for each in tensors]
        chunks = list(self._chunks(words))
        ahead = len(self._slots)
        for index, pieces in enumerate(chunks[:ahead]):
            self._send("download", region, index, pieces)
        for index, pieces in enumerate(chunks):
            self._sidecar.receive()
            for staged, piece in self._staged(index, pieces):
                piece.copy_(staged)
            if index + ahead < len(chunks):
                self._send("download", region, index + ahead, chunks[index + ahead])
        for each, received in zip(tensors, words, strict=True):
            if not each.data.is_floating_point():
                each.data.copy_(received.view(torch.int64).view(each.data.shape))

    def exchange(self, tensors: Sequence[ModelTensor]) -> None:
        """Uploads the trainable tensors and downloads their next values, in one pass."""
        chunks = list(self._chunks([each.data for each in tensors]))
        ahead = len(self._slots)
        for index in range(len(chunks) + ahead):
            if 0 <= index - ahead < len(chunks):
                self._sidecar.receive()
                for staged, piece in self._staged(index - ahead, chunks[index - ahead]):
                    piece.copy_(staged)
            if index < len(chunks):
                for staged, piece in self._staged(index, chunks[index]):
                    staged.copy_(piece)
                self._send("exchange", "weights", index, chunks[index])

    def _chunks(self, tensors: Sequence[Tensor]) -> Iterator[list[Tensor]]:
        """Splits the concatenation of the tensors into chunks, each a list of views."""
        pieces: list[Tensor] = []
        room = self._chunk
        for tensor in tensors:
            done = 0
            while done < tensor.numel():
                count = min(room, tensor.numel() - done)
                pieces.extend(_views(tensor, done, done + count))
                done += count
                room -= count
                if room == 0:
                    yield pieces
                    pieces, room = [], self._chunk
        if pieces:
            yield pieces

    def _staged(self, index: int, pieces: Sequence[Tensor]) -> Iterator[tuple[Tensor, Tensor]]:
        """Pairs each piece of a chunk with its place in the buffer."""
        slot = self._slots[index % len(self._slots)]
        at = 0
        for piece in pieces:
            yield slot[at : at + piece.numel()].view(piece.shape), piece
            at += piece.numel()

    def _send(self, op: str, region: str, index: int, pieces: Sequence[Tensor]) -> None:
        count = sum(piece.numel() for piece in pieces)
        self._sidecar.send(op, region=region, slot=index % len(self._slots), offset=index * self._chunk, count=count)


def _as_words(tensor: Tensor) -> Tensor:
    """Returns a floating-point tensor as it is, and the bits of any other as a copy with two float32 per element."""
    if tensor.is_floating_point():
        return tensor
    return tensor.to("cpu", torch.int64).reshape(-1).contiguous().view(torch.float32)


def _views(tensor: Tensor, start: int, end: int) -> Iterator[Tensor]:
    """Yields views that cover the elements `start` to `end` in row-major order, whatever the memory format."""
    if tensor.is_contiguous():
        yield tensor.view(-1)[start:end]
        return
    row = math.prod(tensor.shape[1:])
    while start < end:
        index, inside = divmod(start, row)
        rows = (end - start) // row if inside == 0 else 0
        if rows > 0:
            yield tensor[index : index + rows]
            start += rows * row
        else:
            count = min(row - inside, end - start)
            yield from _views(tensor[index], inside, inside + count)
            start += count
