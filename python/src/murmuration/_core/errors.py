from __future__ import annotations


class MurmurationError(RuntimeError):
    """An error that ended this peer's part in the swarm. `code` is stable, but the message may change."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code

    def __reduce__(self) -> tuple[type[MurmurationError], tuple[str, str]]:
        return type(self), (self.code, str(self))


def unfrozen_error(name: str) -> MurmurationError:
    problem = f"{name} was frozen when this peer joined, but is being trained now"
    return MurmurationError(
        "CONFIG_INVALID", f"model: {problem}; join before freezing it, or finish and join again after unfreezing it"
    )


def changed_model_error(problem: str, fix: str) -> MurmurationError:
    return MurmurationError("CONFIG_INVALID", f"model: {problem}; {fix} before joining, or finish and join again")


def unsplit_error(is_splittable: bool) -> MurmurationError:
    if is_splittable:
        problem = "the callback cannot tell whether all peers read the same training data"
        hint = "pass split=True if they do, or split=False if each reads its own data or shuffles it with its own seed"
    else:
        problem = "the callback cannot split this kind of training data"
        hint = "give each peer its own data, or shuffle it with a seed of its own, and pass split=False"
    return MurmurationError("CONFIG_INVALID", f"split: {problem}; {hint}")
