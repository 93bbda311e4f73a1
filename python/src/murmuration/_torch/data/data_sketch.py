"""Summarizes a few samples of a data set, so that the peers that split it can check that they all have the same."""

import collections
import copy
import itertools
import re
import zlib
from collections.abc import Sequence, Sized
from typing import Any

import numpy as np
import torch
from torch.utils.data import DataLoader, IterableDataset, Subset

from ..._core.projection import project
from .sample_parts import MAX_PARTS, named_parts, parts_of
from .sampler import ShardSampler, forked_generators, seed_host_generators
from .split import inner_loader

SAMPLES = 16
# A field counts as randomly augmented unless it is the same in this many reads of each sample.
READS = 3
# A status message has one more field, for the order of the sampler.
MAX_FIELDS = 5
MAX_VALUES = 4096
MAX_NAME_LENGTH = 120
INDICES = "the indices of its subset"
LABELS = re.compile(r"the labels|'(labels?|targets?|y)'")


Field = list[int] | None
"""The projections of a field, or None if it is random."""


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
    if len(sketches) > MAX_FIELDS:
        sketches = dict(sorted(sketches.items(), key=lambda item: not (item[0] == INDICES or LABELS.search(item[0]))))
        rest = {name: sketches.pop(name) for name in list(sketches)[MAX_FIELDS - 1 :]}
        known = {name: each for name, each in rest.items() if each is not None}
        sketches[f"one of {', '.join(known)}"] = np.sum([[0, 0], *known.values()], axis=0).tolist()
    names = [name[:MAX_NAME_LENGTH] for name in sketches]
    return {"samples": len(dataset), "names": names, "fields": list(sketches.values())}


def sketch_of_order(indices: Sequence[Any]) -> list[int]:
    """Summarizes the first indices or batches of a sampler."""
    return project(np.concatenate([np.zeros(0), *(_numbers(part) for _, part in parts_of(indices, ""))]))


class Rows:
    """The samples of arrays that are split together."""

    def __init__(self, arrays: Sequence[Any]) -> None:
        self._arrays = arrays

    def __len__(self) -> int:
        return len(self._arrays[0])

    def __getitem__(self, index: int) -> tuple[Any, ...]:
        return tuple(getattr(each, "iloc", each)[index] for each in self._arrays)


def _sketch_indices(dataset: Any, loader: Any) -> dict[str, Field]:
    sampler = getattr(loader, "sampler", None)
    subset = _subset_in(dataset)
    if subset is None and isinstance(sampler, ShardSampler):
        subset = sampler.sampler
    indices = getattr(subset, "indices", None)
    return {} if indices is None else {INDICES: project(_numbers(indices))}


def _subset_in(dataset: Any) -> Subset[Any] | None:
    """Scripts wrap each part of a `random_split` in a data set that adds its transform."""
    parts = [dataset, *getattr(dataset, "__dict__", {}).values()]
    return next((each for each in parts if isinstance(each, Subset) and len(each) == len(dataset)), None)


def _sketch_samples(dataset: Any, loader: Any) -> dict[str, Field]:
    count = min(SAMPLES, len(dataset))
    indices = [index * len(dataset) // count for index in range(count)]
    samples = _read(dataset, indices * READS, loader)
    sketches: dict[str, Field] = {}
    for name in dict.fromkeys(name for each in samples[:count] for name in each):
        values = [each.get(name, np.zeros(0)) for each in samples]
        reads = [np.concatenate(values[at : at + count]) for at in range(0, len(samples), count)]
        is_random = not all(np.array_equal(each, reads[0]) for each in reads)
        sketches[name] = None if is_random else project(reads[0])
    return sketches


def _read(dataset: Any, indices: list[int], loader: Any) -> list[Any]:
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
        reader: Any = _Reader(getattr(dataset, "iloc", dataset))
        return list(DataLoader(reader, batch_size=None, sampler=indices, collate_fn=copy.copy, **workers))


class _Reader:
    def __init__(self, dataset: Any) -> None:
        self._dataset = dataset

    def __getitem__(self, index: int) -> dict[str, Any]:
        return _fields_of(self._dataset[index])


def _fields_of(sample: Any) -> dict[str, Any]:
    fields = collections.defaultdict(list)
    for name, part in itertools.islice(named_parts(sample), MAX_PARTS):
        fields[name].append(_numbers(part))
    return {name: np.concatenate(parts) for name, parts in fields.items()}


def _numbers(value: Any) -> Any:
    """Returns up to `MAX_VALUES` numbers of a value, or none for an unknown type or a path, which may differ."""
    if isinstance(value, str) and "/" not in value and "\\" not in value:
        value = zlib.crc32(value.encode(errors="replace")) / 2**31 - 1
    try:
        values = np.asarray(value.detach().cpu().double() if torch.is_tensor(value) else value, np.float64).ravel()
    except (TypeError, ValueError):
        return np.zeros(0)
    return np.nan_to_num(values[:: len(values) // MAX_VALUES + 1], posinf=0, neginf=0)
