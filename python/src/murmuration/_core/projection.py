"""Summarizes numbers so that two machines can compare them, although they may round differently."""

from typing import Any

import numpy as np


def project(values: Any) -> list[int]:
    """Returns two random projections, in thousandths of the norm."""
    directions = np.random.RandomState(0).standard_normal((2, len(values)))
    return [round(1000 * each) for each in directions @ values / (np.linalg.norm(values) or 1)]
