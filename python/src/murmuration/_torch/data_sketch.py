"""Summarizes a few samples of a data set, so that the peers that split it can check that they all have the same."""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Mapping, Sized
from typing import Any

import numpy as np
import torch
from torch.utils.data import DataLoader, IterableDataset, Subset

from .sampler import ShardSampler, forked_generators, seed_host_generators
from .split import inner_loader

SAMPLES = 16
# A field counts as randomly augmented unless it is the same in this many reads of each sample.
READS = 3
MAX_FIELDS = 6
MAX_VALUES = 4096
MAX_NAME_LENGTH = 64


def sketch_of(data: Any) -> dict[str, Any] | None:
    """Returns the fields of a `data` request, or None for a stream and for samples that cannot be read this way."""
    loader = inner_loader(data)
    dataset = data if loader is None else loader.dataset
    if isinstance(dataset, IterableDataset) or not isinstance(dataset, Sized) or len(dataset) == 0:
        return None
    try:
        sketches = {**_sketch_indices(dataset, loader), **_sketch_samples(dataset, loader)}
    except Exception:
        # The data set may expect other keys than integers, such as the batches of its own sampler.
        return None
    names = list(sketches)[:MAX_FIELDS]
    return {"samples": len(dataset), "names": names, "fields": [sketches[name] for name in names]}


def _sketch_indices(dataset: Any, loader: Any) -> dict[str, list[int] | None]:
    sampler = getattr(loader, "sampler", None)
    subset = dataset if isinstance(dataset, Subset) else sampler.sampler if isinstance(sampler, ShardSampler) else None
    indices = getattr(subset, "indices", None)
    return {} if indices is None else {"the indices of its subset": _project(_numbers(indices))}


def _sketch_samples(dataset: Any, loader: Any) -> dict[str, list[int] | None]:
    count = min(SAMPLES, len(dataset))
    samples = _read(dataset, [index * len(dataset) // count for index in range(count)] * READS, loader)
    sketches: dict[str, list[int] | None] = {}
    for name in samples[0]:
        reads = [
            np.concatenate([each[name] for each in samples[at : at + count]]) for at in range(0, len(samples), count)
        ]
        is_random = not all(np.array_equal(each, reads[0]) for each in reads)
        sketches[name] = None if is_random else _project(reads[0])
    return sketches


def _read(dataset: Any, indices: list[int], loader: Any) -> list[dict[str, Any]]:
    """Reads in a worker if the loader has any, because a data set may open files that must not exist before a fork."""
    workers = (
        {
            "num_workers": 1,
            "worker_init_fn": loader.worker_init_fn,
            "multiprocessing_context": loader.multiprocessing_context,
        }
        if getattr(loader, "num_workers", 0) > 0
        else {}
    )
    with forked_generators():
        seed_host_generators(0)
        rows = getattr(dataset, "iloc", dataset)
        return list(DataLoader(rows, batch_size=None, sampler=indices, collate_fn=_fields_of, **workers))


def _fields_of(sample: Any) -> dict[str, Any]:
    return {name[:MAX_NAME_LENGTH]: _numbers(value) for name, value in _named_parts(sample)}


def _named_parts(sample: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(sample, Mapping):
        yield from ((f"field {key!r}", sample[key]) for key in sorted(sample, key=str))
    elif isinstance(sample, tuple) and len(sample) == 2:
        yield from zip(("the inputs", "the labels"), sample)
    elif isinstance(sample, tuple):
        yield from ((f"field {index}", each) for index, each in enumerate(sample))
    else:
        yield "the samples", sample


def _numbers(value: Any) -> Any:
    """Returns up to `MAX_VALUES` numbers of a value, or none for an unknown type or a path, which may differ."""
    if isinstance(value, str) and "/" not in value and "\\" not in value:
        value = zlib.crc32(value.encode(errors="replace")) / 2**31 - 1
    try:
        values = np.asarray(value.detach().cpu().double() if torch.is_tensor(value) else value, np.float64).ravel()
    except (TypeError, ValueError):
        return np.zeros(0)
    return np.nan_to_num(values[:: len(values) // MAX_VALUES + 1], posinf=0, neginf=0)


def _project(values: Any) -> list[int]:
    """Returns two random projections, in thousandths of the norm."""
    directions = np.random.RandomState(0).standard_normal((2, len(values)))
    return [round(1000 * each) for each in directions @ values / (np.linalg.norm(values) or 1)]
