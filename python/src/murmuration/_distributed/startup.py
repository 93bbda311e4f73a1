"""The simulator has Python import this before a script with its own `torch.distributed` code."""

from .._core.after_import import after_import


def _install(_: object) -> None:
    from .process_group import install
    from .steps import StepDetector

    install()
    StepDetector()


after_import("torch", _install)
