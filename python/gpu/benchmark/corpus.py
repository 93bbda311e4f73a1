"""Makes a corpus on a host without a network, from the Python sources that are installed there."""

import collections
import multiprocessing
import re
import sysconfig
import zlib
from pathlib import Path

import numpy as np

VOCABULARY = 16384
BYTES = 256
WORD = re.compile(rb" ?[A-Z]?[a-z]+| ?[A-Z]+|\d| ?[^\s\w]{1,3}|\s+(?!\S)|.", re.DOTALL)
# Smaller files are mostly license headers, and larger ones mostly tables.
FILE_BYTES = range(500, 400_000)
VALIDATION_EVERY = 40


def sources(total_bytes: int) -> list[Path]:
    """Returns a sample that is the same whenever the same packages are installed."""
    root = Path(sysconfig.get_paths()["purelib"])
    files = []
    for file in sorted(root.rglob("*.py"), key=lambda each: zlib.crc32(bytes(each.relative_to(root)))):
        if total_bytes > 0 and (size := file.stat().st_size) in FILE_BYTES:
            files.append(file)
            total_bytes -= size
    return files


def tokens_of(files: list[Path], vocabulary: dict[bytes, int]) -> np.ndarray:
    """A word that is not in the vocabulary is spelled in bytes."""
    tokens: list[int] = []
    for file in files:
        for word in WORD.findall(file.read_bytes()):
            tokens += [vocabulary[word]] if word in vocabulary else word
    return np.array(tokens, np.int16)


def write_corpus(folder: Path, total_bytes: int) -> None:
    """Writes train.npy and valid.npy."""
    files = sources(total_bytes)
    counts = collections.Counter(word for file in files[::16] for word in WORD.findall(file.read_bytes()))
    words = [word for word, _ in counts.most_common() if len(word) > 1][: VOCABULARY - BYTES]
    vocabulary = {word: BYTES + rank for rank, word in enumerate(words)}
    # Files of one name stay together, because they are often copies of each other.
    names = sorted({file.name for file in files})
    held_out = set(names[::VALIDATION_EVERY])
    with multiprocessing.Pool() as pool:
        for split, is_held_out in ("train", False), ("valid", True):
            chosen = [file for file in files if (file.name in held_out) == is_held_out]
            parts = pool.starmap(tokens_of, [(chosen[at::32], vocabulary) for at in range(32)])
            np.save(folder / f"{split}.npy", np.concatenate(parts))
