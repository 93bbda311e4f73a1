"""Copies tensors to and from the peer process, through a small buffer in shared memory."""

from __future__ import annotations

import collections
import mmap
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor

from ._model import ModelTensor
from ._sidecar import Sidecar
from ._views import views


@dataclass(frozen=True)
class _Floats:
    """A view of a floating-point tensor, which moves as float32."""

    view: Tensor

    @property
    def size(self) -> int:
        return self.view.numel()

    def read(self, into: Tensor) -> None:
        into.view(self.view.shape).copy_(self.view)

    def write(self, words: Tensor) -> None:
        self.view.copy_(words.view(self.view.shape))


class _Change(_Floats):
    """A vector that receives the difference between the downloaded values and its own."""

    def write(self, words: Tensor) -> None:
        torch.sub(words, self.view, out=self.view)


@dataclass(frozen=True)
class _Integers:
    """A range of the words of an integer tensor, which moves as int64. The range may begin or end within an element."""

    tensor: Tensor
    start: int
    size: int

    def read(self, into: Tensor) -> None:
        into.copy_(self._words(self._widened()))

    def write(self, words: Tensor) -> None:
        widened = self._widened()
        self._words(widened).copy_(words)
        parts = self._views()
        for view, values in zip(parts, torch.split(widened, [each.numel() for each in parts]), strict=True):
            view.copy_(values.view(view.shape))

    def _views(self) -> list[Tensor]:
        return list(views(self.tensor, self.start // 2, (self.start + self.size + 1) // 2))

    def _widened(self) -> Tensor:
        return torch.cat([view.reshape(-1).to("cpu", torch.int64) for view in self._views()])

    def _words(self, widened: Tensor) -> Tensor:
        return widened.view(torch.float32)[self.start % 2 :][: self.size]


_Piece = _Floats | _Integers


class Transfer:
    """Moves lists of tensors in chunks. Several chunks are in flight, so that both processes work at once."""

    def __init__(self, sidecar: Sidecar, opening: dict[str, Any]) -> None:
        self._sidecar = sidecar
        self._chunk: int = opening["chunkValues"]
        self.chunk_entries: int = opening["chunkEntries"]
        # Windows cannot delete a mapped file, unless it was opened to be deleted with its last handle.
        descriptor = os.open(opening["buffer"], os.O_RDWR | getattr(os, "O_TEMPORARY", 0))
        try:
            memory = mmap.mmap(descriptor, 0)
        finally:
            os.close(descriptor)
        self._slots = torch.frombuffer(memory, dtype=torch.float32).view(-1, self._chunk)

    def upload(self, region: str, tensors: Sequence[ModelTensor], **fields: Any) -> None:
        self._upload(region, list(self._chunks(tensors)), 0, fields)

    def download(self, region: str, tensors: Sequence[ModelTensor]) -> None:
        self._download(region, list(self._chunks(tensors)), 0)

    def exchange(self, tensors: Sequence[ModelTensor], **fields: Any) -> None:
        """Uploads the trainable tensors and downloads their next values, in one pass."""
        chunks = list(self._chunks(tensors))
        ahead = len(self._slots)
        for index in range(len(chunks) + ahead):
            if 0 <= index - ahead < len(chunks):
                self._sidecar.receive()
                for staged, piece in self._staged(index - ahead, chunks[index - ahead]):
                    piece.write(staged)
            if index < len(chunks):
                for staged, piece in self._staged(index, chunks[index]):
                    piece.read(staged)
                self._send("exchange", "weights", index, chunks[index], 0, **fields)

    def upload_range(self, region: str, values: Tensor, offset: int, **fields: Any) -> None:
        """Uploads a vector that holds a region from `offset` on."""
        self._upload(region, [[_Floats(part)] for part in torch.split(values, self._chunk)], offset, fields)

    def download_change(self, values: Tensor, offset: int) -> None:
        """Replaces the vector of `upload_range` with its difference to the next weights."""
        self._download("weights", [[_Change(part)] for part in torch.split(values, self._chunk)], offset)

    def collect(self, indices: Tensor, values: Tensor, is_early: bool) -> tuple[list[tuple[int, int]], bool]:
        """Fills two vectors with received entries.

        Returns:
            For each tensor that has entries, its index and their number; and whether all entries have fit.
        """
        counts: collections.Counter[int] = collections.Counter()
        position, at = 0, 0
        while position is not None and at + self.chunk_entries <= len(values):
            response = self._sidecar.request("collect", slot=0, isEarly=is_early, **{"from": position})
            position, count = response["next"], sum(piece["count"] for piece in response["pieces"])
            for piece in response["pieces"]:
                counts[piece["tensor"]] += piece["count"]
            for vector, staged in zip((indices, values), self._staged_entries(count), strict=True):
                vector[at : at + count].copy_(staged)
            at += count
        return list(counts.items()), position is None

    def decline(self, indices: Tensor, values: Tensor, pieces: Sequence[tuple[int, int]]) -> None:
        """Returns the entries of `collect` unused."""
        at = 0
        for tensor, total in pieces:
            for count in (min(self.chunk_entries, total - done) for done in range(0, total, self.chunk_entries)):
                for vector, staged in zip((indices, values), self._staged_entries(count), strict=True):
                    staged.copy_(vector[at : at + count])
                self._sidecar.request("decline", slot=0, pieces=[{"tensor": tensor, "count": count}])
                at += count

    def _staged_entries(self, count: int) -> tuple[Tensor, Tensor]:
        indices, values = self._slots[0].view(-1, self.chunk_entries)[:2, :count]
        return indices.view(torch.int32), values

    def _upload(self, region: str, chunks: Sequence[Sequence[_Piece]], offset: int, fields: dict[str, Any]) -> None:
        for index, pieces in enumerate(chunks):
            if index >= len(self._slots):
                self._sidecar.receive()
            for staged, piece in self._staged(index, pieces):
                piece.read(staged)
            self._send("upload", region, index, pieces, offset, **fields)
        for _ in chunks[: len(self._slots)]:
            self._sidecar.receive()

    def _download(self, region: str, chunks: Sequence[Sequence[_Piece]], offset: int) -> None:
        ahead = len(self._slots)
        for index, pieces in enumerate(chunks[:ahead]):
            self._send("download", region, index, pieces, offset)
        for index, pieces in enumerate(chunks):
            self._sidecar.receive()
            for staged, piece in self._staged(index, pieces):
                piece.write(staged)
            if index + ahead < len(chunks):
                self._send("download", region, index + ahead, chunks[index + ahead], offset)

    def _chunks(self, tensors: Sequence[ModelTensor]) -> Iterator[list[_Piece]]:
        """Splits the concatenation of the tensors into chunks."""
        pieces: list[_Piece] = []
        room = self._chunk
        for tensor in (each.data for each in tensors):
            is_float = tensor.is_floating_point()
            done, words = 0, tensor.numel() * (1 if is_float else 2)
            while done < words:
                count = min(room, words - done)
                if is_float:
                    pieces.extend(map(_Floats, views(tensor, done, done + count)))
                else:
                    pieces.append(_Integers(tensor, done, count))
                done += count
                room -= count
                if room == 0:
                    yield pieces
                    pieces, room = [], self._chunk
        if pieces:
            yield pieces

    def _staged(self, index: int, pieces: Sequence[_Piece]) -> Iterator[tuple[Tensor, _Piece]]:
        """Pairs each piece of a chunk with its place in the buffer."""
        slot = self._slots[index % len(self._slots)]
        at = 0
        for piece in pieces:
            yield slot[at : at + piece.size], piece
            at += piece.size

    def _send(self, op: str, region: str, index: int, pieces: Sequence[_Piece], first: int, **fields: Any) -> None:
        count = sum(piece.size for piece in pieces)
        slot = index % len(self._slots)
        self._sidecar.send(op, region=region, slot=slot, offset=first + index * self._chunk, count=count, **fields)
