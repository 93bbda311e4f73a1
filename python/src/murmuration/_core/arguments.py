"""Converts the user's arguments to JSON values. The peer process checks their ranges."""

import datetime
import itertools
import math
import numbers
import operator
import os
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Literal, TypedDict

from .loss_probe import Untrusted

# The limits of one `log` request.
MAX_SCORES = 64
MAX_SCORE_NAME_BYTES = 128
MAX_QUOTED_LENGTH = 32
_COUNTS = {"max_steps": "maxSteps", "batch_size": "batchSize", "group_size": "groupSize"}
_WIRE_NAMES = {**_COUNTS, "keep_best": "keepBest", "greater_is_better": "greaterIsBetter"}


class JoinOptions(TypedDict, total=False):
    """The options that all frameworks have. `murmuration.join` documents them."""

    name: str | None
    peers: int | None
    shard: int | None
    step: int | None
    max_steps: int | None
    batch_size: int | None
    listen: str | Sequence[str] | None
    announce: str | Sequence[str] | None
    join: str | Sequence[str] | None
    relay: str | Sequence[str] | None
    invite: str | os.PathLike[str] | None
    key: str | os.PathLike[str] | None
    allow: str | os.PathLike[str] | None
    state: str | os.PathLike[str] | None
    events: str | os.PathLike[str] | None
    budget: float | None
    metrics: int | str | None
    seed: int | None
    broadcast_buffers: bool
    keep_best: str | None
    greater_is_better: bool | None
    untrusted: Untrusted | None
    sparsity: float | Literal["2:4"] | None
    bits: int | None
    group_size: int | None
    pruner: str | None
    quantizer: str | None
    include: str | Sequence[str] | None
    exclude: str | Sequence[str] | None


def require_known(options: Iterable[str]) -> None:
    """Raises `TypeError` for a misspelled option."""
    for name in set(options) - JoinOptions.__annotations__.keys():
        raise TypeError(f"got an unexpected keyword argument {name!r}")


def options_of(**given: object) -> dict[str, Any]:
    """Returns the options of `join` that are set. Raises `TypeError` if one has the wrong type."""
    options = {_WIRE_NAMES.get(name, name): checked(name, value) for name, value in given.items() if value is not None}
    # An empty list of addresses must not hide those in the environment.
    return {name: value for name, value in options.items() if value != []}


def peer_options(arguments: Mapping[str, object]) -> dict[str, Any]:
    """Like `options_of`, for those `JoinOptions` among the arguments that the peer process takes as they are."""
    names = (name for name in JoinOptions.__annotations__ if name not in ("seed", "broadcast_buffers", "untrusted"))
    return options_of(**{name: arguments.get(name) for name in names})


def checked(name: str, value: object) -> Any:
    """Converts one argument. Raises `TypeError` if it has the wrong type."""
    convert, expected = _OPTIONS[name]
    try:
        return convert(value)
    except TypeError:
        # A key or an invitation may have been passed under any name.
        is_secret = name in ("key", "invite") or len(repr(value)) > MAX_QUOTED_LENGTH
        got = type(value).__name__ if is_secret else repr(value)
        raise TypeError(f"{name} must be {expected}, but got {got}") from None


def with_python_names(message: str) -> str:
    """Renames the option that an error of the peer process begins with."""
    for name, wire_name in _WIRE_NAMES.items():
        message = message.replace(f"{wire_name}:", f"{name}:")
    return message


def score_batches(values: Mapping[str, Any]) -> Iterator[dict[str, float]]:
    """Splits scores into requests. A score that cannot be logged is skipped, because it should not end a long run."""
    scores = []
    for name, value in values.items():
        number = as_float(value)
        if number is None:
            problem = f"it must be a single number, but got {type(value).__name__}"
        elif len(name.encode()) > MAX_SCORE_NAME_BYTES:
            problem = f"its name is longer than {MAX_SCORE_NAME_BYTES} bytes"
        else:
            if math.isfinite(number):
                scores.append((name, number))
            continue
        warnings.warn(f"swarm.log skipped {name!r}: {problem}", stacklevel=3)
    yield from map(dict, itertools.batched(scores, MAX_SCORES))


def as_float(value: Any) -> float | None:
    if isinstance(value, (str, bytes)):
        return None
    try:
        return float(value.detach() if hasattr(value, "detach") else value)
    except (TypeError, ValueError, OverflowError, RuntimeError):
        return None


def _strings(value: Any) -> list[str]:
    strings = [value] if isinstance(value, str) else list(value)
    if not all(isinstance(each, str) for each in strings):
        raise TypeError
    return [each for each in strings if each]


def _positive(value: Any) -> int:
    if operator.index(value) < 1:
        raise TypeError
    return operator.index(value)


def _finite(value: Any) -> float:
    if not isinstance(value, numbers.Real) or not math.isfinite(value):
        raise TypeError
    return float(value)


def _sample_count(value: Any) -> float:
    if (count := as_float(value)) is None or not 0 <= count < 2**53:
        raise TypeError
    return count


def _seconds(value: Any) -> float | None:
    if isinstance(value, datetime.timedelta):
        value = value.total_seconds()
    if not isinstance(value, numbers.Real) or not float(value) >= 0:
        raise TypeError
    return float(value) if math.isfinite(value) else None


def _port_or_address(value: Any) -> int | str:
    return value if isinstance(value, str) else operator.index(value)


_OPTIONS: dict[str, tuple[Callable[[Any], object], str]] = {
    **dict.fromkeys(["peers", "shard", "seed", "step", "bits"], (operator.index, "an integer")),
    "metrics": (_port_or_address, "a port, or a string such as '0.0.0.0:9400'"),
    **dict.fromkeys(_COUNTS, (_positive, "a positive integer")),
    **dict.fromkeys(
        ["listen", "announce", "join", "relay"], (_strings, "a string such as 'node0:4001', or a list of them")
    ),
    **dict.fromkeys(["key", "allow", "state", "events"], (os.fsdecode, "a path")),
    **dict.fromkeys(["name", "pruner", "quantizer", "keep_best"], (str.__str__, "a string")),
    **dict.fromkeys(
        ["include", "exclude", "frozen", "buffers"], (_strings, "a pattern such as 'head.*', or a list of them")
    ),
    "sparsity": (lambda value: value if isinstance(value, str) else _finite(value), "a fraction or '2:4'"),
    "timeout": (_seconds, "a number of seconds that is not negative"),
    "greater_is_better": (lambda value: bool(operator.index(value)), "True or False"),
    "weight": (_sample_count, "a number of samples"),
    "invite": (os.fsdecode, "a string or a path"),
    "budget": (_finite, "a finite number of bytes per second"),
}
