from __future__ import annotations


class MurmurationError(RuntimeError):
    """An error that ended this peer's part in the swarm. `code` is stable, but the message may change."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code

    def __reduce__(self) -> tuple[type[MurmurationError], tuple[str, str]]:
        return type(self), (self.code, str(self))
