"""Summarizes the first samples of a stream while the loop reads them, because a read of our own could use them up."""

import itertools
import re
import zlib
from collections.abc import Iterable, Iterator
from typing import Any

import torch

from .sample_parts import MAX_PARTS, named_parts

NAME = "the first samples of its stream"
SAMPLES = 16
# Other fields may hold what differs anyway, such as the time of a download.
COMPARED = re.compile(r"the \w+|field (\d+|'(labels?|targets?|y|input_ids|text)'.*)")


class StreamHead:
    """One read cannot show what is random. So only classes, texts and token IDs count, and no images or masks."""

    def __init__(self) -> None:
        # A worker of a loader writes it.
        self._digest = torch.full((), -1, dtype=torch.int64, device="cpu").share_memory_()  # type: ignore[no-untyped-call]

    @property
    def field(self) -> list[int] | None:
        """A field of a `data` request, or None until the samples have been read."""
        return None if (digest := int(self._digest)) < 0 else [digest, 0]

    def watch(self, stream: Iterable[Any]) -> Iterator[Any]:
        samples, digest = iter(stream), 0
        if self.field is None:
            for sample in itertools.islice(samples, SAMPLES):
                for name, part in itertools.islice(named_parts(sample), MAX_PARTS):
                    digest = zlib.crc32(_bytes_of(part) if COMPARED.fullmatch(name) else b"", digest)
                yield sample
            self._digest.fill_(digest // 2)
        # `yield from` would close an iterator that the stream goes on with in its next pass.
        for sample in samples:
            yield sample


def _bytes_of(part: Any) -> bytes:
    if isinstance(part, str):
        # A path may differ between machines.
        return b"" if "/" in part or "\\" in part else part.encode(errors="replace")
    if getattr(part, "ndim", 2) <= 1 and str(getattr(part, "dtype", "")).endswith(("int32", "int64")):
        part = part.tolist() if hasattr(part, "tolist") else None
    values = part if isinstance(part, (list, tuple)) else [part]
    return str([each for each in values if type(each) is int]).encode()
