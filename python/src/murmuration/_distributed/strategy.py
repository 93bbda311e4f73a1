"""Loads the strategy that the simulator has chosen for a script that calls `join`."""

import importlib
import inspect
import json
import os
import runpy
import sys
from typing import Any

from torch import nn

from .._core.errors import MurmurationError
from .._core.strategy import STRATEGY_VARIABLE
from ..rivals import Strategy


def load_strategy(model: nn.Module) -> Strategy:
    name, parameters = os.environ[STRATEGY_VARIABLE], json.loads(os.environ["MURMUR_PARAMETERS"])
    if name.endswith(".py"):
        sys.path.append(os.path.dirname(name))
        members = runpy.run_path(name, run_name="strategy")
    else:
        members = vars(importlib.import_module(f"murmuration.rivals.{name}"))
    found = [each for each in members.values() if _is_strategy(each) and each.__module__ == members["__name__"]]
    if not found:
        raise _invalid(f"strategy: {name} defines no subclass of murmuration.rivals.Strategy; add one")
    strategy: type[Strategy] = found[-1]
    signature = inspect.signature(strategy)
    try:
        signature.bind(model, **parameters)
    except TypeError as error:
        known = ", ".join(list(signature.parameters)[1:]) or "none"
        hint = f"its parameters are: {known}"
        raise _invalid(f"parameters: {name} {error}; {hint}") from None
    return strategy(model, **parameters)


def _is_strategy(member: Any) -> bool:
    return inspect.isclass(member) and issubclass(member, Strategy)


def _invalid(message: str) -> MurmurationError:
    return MurmurationError("CONFIG_INVALID", message)
