"""Lets the peers compare the first data that they split, and the order in which its sampler deals it."""

from collections.abc import Callable
from typing import Any

from .data_sketch import sketch_of, sketch_of_order
from .sampler import shard_sampler_in
from .split import inner_loader, is_stream

ORDER = "the order of its sampler (so the shares overlap, and miss some samples)"
WORKERS = "the number of workers that read its stream (so the shares overlap, and miss some samples)"


class DataCheck:
    def __init__(self, data: Any, share: Any, post: Callable[[dict[str, Any]], None]) -> None:
        self._post = post
        self._sketch = sketch_of(data) or _sketch_of_stream(inner_loader(data))
        self._sampler = shard_sampler_in(inner_loader(share))
        self._send(None)

    def update(self) -> None:
        """Adds the order once the loop has drawn it. Drawing it here could use up the sampler."""
        if self._sampler is not None and (indices := self._sampler.first_indices) is not None:
            self._sampler = None
            self._send(sketch_of_order(indices))

    def _send(self, order: list[int] | None) -> None:
        if (sketch := self._sketch) is not None:
            first = {"names": ORDER, "fields": order}
            self._post({**sketch, **{key: [value, *sketch[key]] for key, value in first.items()}})


def _sketch_of_stream(loader: Any) -> dict[str, Any] | None:
    """Each worker divides its own part of a stream among the peers. Reading samples here could use the stream up."""
    if loader is None or not is_stream(loader):
        return None
    return {"samples": 0, "names": [WORKERS], "fields": [[1000 * max(1, loader.num_workers), 0]]}
