"""Copies regions to and from the peer process, through a small buffer, and lets it work on the stages."""

import base64
import collections
import math
import mmap
import os
from collections.abc import Sequence
from typing import Any

from .control_variates import BytesRegion
from .shared_memory import WORD_BYTES, SharedBuffer
from .sidecar import Sidecar
from .weights import GradientRows, Partition, Region, Stage

Collected = tuple[list[tuple[int, int]], bool]
"""For each tensor that has received entries, its index and their number; and whether all have fit in the stage."""


class Transfer:
    """Moves regions in chunks. Several chunks are in flight, so that both processes work at once."""

    def __init__(self, sidecar: Sidecar, opening: dict[str, Any], stages: Sequence[Stage]) -> None:
        self._stages = stages
        self._mapped_sizes: dict[SharedBuffer, int] = {}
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

    def exchange(self, index: int, partition: Partition, **fields: Any) -> tuple[dict[str, Any], Collected]:
        """Syncs the snapshot in a stage, and leaves the correction there."""
        stage, count = self._stages[index], partition["high"] - partition["low"]
        self.map(index)
        halves = stage.half_runs()
        sizes = {stage.dense: count, stage.halves: math.ceil(count / 2) if halves else 0}
        for buffer, words in sizes.items():
            buffer.before_request(words)
        rows = [(tensor, base64.b64encode(words).decode()) for tensor, words in stage.changed_rows()]
        response = self._sidecar.request(
            "exchange", stage=index, offset=partition["low"], count=count, rows=rows, halves=halves, **fields
        )
        for buffer, words in sizes.items():
            buffer.after_response(words)
        return response, self._receive_entries(index, response.pop("collected"))

    def collect(self, index: int, is_early: bool) -> Collected:
        """Fills a stage with received entries."""
        self.map(index)
        response = self._sidecar.request("collect", stage=index, isEarly=is_early, **{"from": 0})
        return self._receive_entries(index, response)

    def map(self, index: int) -> None:
        """Has the peer map the buffers of a stage that are new."""
        stage = self._stages[index]
        parts = {"weights": stage.dense, "halves": stage.halves, "indices": stage.indices, "values": stage.values}
        for part, buffer in parts.items():
            if buffer.size != self._mapped_sizes.get(buffer, 0):
                self._sidecar.request("map", stage=index, part=part, path=buffer.memory.path)
                self._mapped_sizes[buffer] = buffer.size
                buffer.memory.unlink()

    def decline(self, stage: Stage, pieces: Sequence[tuple[int, int]]) -> None:
        """Returns the entries of `collect` unused."""
        at = 0
        for tensor, total in pieces:
            for count in (min(self.chunk_entries, total - done) for done in range(0, total, self.chunk_entries)):
                self._words(0, count)[:] = stage.indices.memory.words(count, at)
                self._words(self.chunk_entries, count)[:] = stage.values.memory.words(count, at)
                self._sidecar.request("decline", slot=0, pieces=[{"tensor": tensor, "count": count}])
                at += count

    def _receive_entries(self, index: int, collected: dict[str, Any]) -> Collected:
        pieces = [(each["tensor"], each["count"]) for each in collected["pieces"]]
        for buffer in (self._stages[index].indices, self._stages[index].values):
            buffer.after_response(sum(count for _, count in pieces))
        return pieces, collected["next"] is None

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
