"""Copies regions to and from the peer process, through a small buffer in shared memory."""

from __future__ import annotations

import collections
import mmap
import os
from collections.abc import Sequence
from typing import Any

from .control_variates import BytesRegion
from .sidecar import Sidecar
from .weights import GradientRows, Region, Stage

WORD_BYTES = 4


class Transfer:
    """Moves regions in chunks. Several chunks are in flight, so that both processes work at once."""

    def __init__(self, sidecar: Sidecar, opening: dict[str, Any]) -> None:
        self._sidecar = sidecar
        self._slots: int = opening["slots"]
        self._chunk: int = opening["chunkValues"]
        self.chunk_entries: int = opening["chunkEntries"]
        # Windows cannot delete a mapped file, unless it was opened to be deleted with its last handle.
        descriptor = os.open(opening["buffer"], os.O_RDWR | getattr(os, "O_TEMPORARY", 0))
        try:
            self._memory = memoryview(mmap.mmap(descriptor, 0))
        finally:
            os.close(descriptor)

    def upload(self, name: str, region: Region, first: int = 0, **fields: Any) -> None:
        """Uploads a region of the peer, or the part of it that begins at `first`."""
        self._move("upload", name, region, first, fields)

    def download(self, name: str, region: Region, first: int = 0) -> None:
        self._move("download", name, region, first, {})

    def upload_gradients(self, gradients: GradientRows) -> None:
        for tensor, rows in gradients:
            rows.read(0, self._words(0, rows.size))
            self._sidecar.request("gradient", slot=0, tensor=tensor, count=rows.size)

    def download_correction(self, orders: dict[str, Any]) -> None:
        """Adds the `factors` to the control variates of a sync's response, if it has a correction."""
        if "correction" in orders:
            orders["factors"] = bytearray(WORD_BYTES * orders["size"])
            self.download("variates", BytesRegion(orders["factors"]))

    def collect(self, stage: Stage, is_early: bool) -> tuple[list[tuple[int, int]], bool]:
        """Fills a stage with received entries.

        Returns:
            For each tensor that has entries, its index and their number; and whether all entries have fit.
        """
        counts: collections.Counter[int] = collections.Counter()
        position, at = 0, 0
        while position is not None and at + self.chunk_entries <= stage.values.size:
            response = self._sidecar.request("collect", slot=0, isEarly=is_early, **{"from": position})
            position, count = response["next"], sum(piece["count"] for piece in response["pieces"])
            for piece in response["pieces"]:
                counts[piece["tensor"]] += piece["count"]
            if count > 0:
                stage.indices.write(at, self._words(0, count))
                stage.values.write(at, self._words(self.chunk_entries, count))
            at += count
        return list(counts.items()), position is None

    def decline(self, stage: Stage, pieces: Sequence[tuple[int, int]]) -> None:
        """Returns the entries of `collect` unused."""
        at = 0
        for tensor, total in pieces:
            for count in (min(self.chunk_entries, total - done) for done in range(0, total, self.chunk_entries)):
                stage.indices.read(at, self._words(0, count))
                stage.values.read(at, self._words(self.chunk_entries, count))
                self._sidecar.request("decline", slot=0, pieces=[{"tensor": tensor, "count": count}])
                at += count

    def _move(self, op: str, name: str, region: Region, first: int, fields: dict[str, Any]) -> None:
        pending: collections.deque[tuple[int, memoryview]] = collections.deque()

        def conclude_oldest() -> None:
            self._sidecar.receive()
            offset, words = pending.popleft()
            if op == "download":
                region.write(offset, words)

        for index, offset in enumerate(range(0, region.size, self._chunk)):
            if len(pending) == self._slots:
                conclude_oldest()
            slot, count = index % self._slots, min(self._chunk, region.size - offset)
            words = self._words(slot * self._chunk, count)
            if op == "upload":
                region.read(offset, words)
            self._sidecar.send(op, region=name, slot=slot, offset=first + offset, count=count, **fields)
            pending.append((offset, words))
        while pending:
            conclude_oldest()

    def _words(self, at: int, count: int) -> memoryview:
        return self._memory[WORD_BYTES * at : WORD_BYTES * (at + count)]
