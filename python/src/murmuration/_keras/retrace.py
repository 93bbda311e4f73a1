"""Makes Keras trace a step again, after a change to something that the old trace holds."""

import functools
from typing import Any, Literal

import keras


def retrace(model: Any, kind: Literal["train", "test"]) -> None:
    if getattr(model, f"{kind}_function") is None:
        return
    attributes, name = vars(model), f"{kind}_step"
    override = attributes.get(name)
    if keras.backend.backend() == "jax":
        # JAX reuses the trace of an equal function until the old step has been garbage collected, in spite of `force`.
        attributes[name] = functools.partial(getattr(model, name))
    try:
        getattr(model, f"make_{kind}_function")(force=True)
    finally:
        attributes.pop(name, None)
        if override is not None:
            attributes[name] = override
