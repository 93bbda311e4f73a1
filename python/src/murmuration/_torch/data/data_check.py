"""Lets the peers compare the first data that they split, and the order in which its sampler deals it."""

from collections.abc import Callable
from typing import Any

from .data_sketch import sketch_of, sketch_of_order
from .sampler import shard_sampler_in
from .split import inner_loader, is_stream
from .stream_head import NAME, StreamHead

ORDER = "the order of its sampler (so the shares overlap, and miss some samples)"
WORKERS = "the number of workers that read its stream (so the shares overlap, and miss some samples)"


class DataCheck:
    def __init__(self, data: Any, share: Any, head: StreamHead | None, post: Callable[[dict[str, Any]], None]) -> None:
        self._post, self._head = post, head
        self._sketch = sketch_of(data) or _sketch_of_stream(inner_loader(data), head)
        self._first_name = ORDER if head is None else NAME
        self._sampler = shard_sampler_in(inner_loader(share))
        self._send(None)

    def update(self) -> None:
        """Adds the order once the loop has drawn it. Drawing it here could use up the sampler or the stream."""
        if self._sampler is not None and (indices := self._sampler.first_indices) is not None:
            self._sampler = None
            self._send(sketch_of_order(indices))
        elif self._head is not None and (field := self._head.field) is not None:
            self._head = None
            self._send(field)

    def _send(self, order: list[int] | None) -> None:
        if (sketch := self._sketch) is not None:
            self._post({**sketch, "names": [self._first_name, *sketch["names"]], "fields": [order, *sketch["fields"]]})


def _sketch_of_stream(loader: Any, head: StreamHead | None) -> dict[str, Any] | None:
    """Each worker divides its own part of a stream among the peers."""
    if loader is not None and is_stream(loader):
        return {"samples": 0, "names": [WORKERS], "fields": [[1000 * max(1, loader.num_workers), 0]]}
    return None if head is None else {"samples": 0, "names": [], "fields": []}
