"""The variables of a Keras model, under names that are the same on every peer and backend."""

import collections
import contextlib
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import keras
import numpy as np

from .._arrays.backend import Backend, Naming, Role, Shape
from .._core.errors import MurmurationError
from .retrace import retrace


def backend_of_keras() -> Backend:
    if keras.backend.backend() == "jax":
        from .._arrays.jax_backend import JaxBackend

        return JaxBackend()
    if keras.backend.backend() == "torch":
        from .._arrays.torch_backend import TorchBackend

        return TorchBackend()
    problem = f"the {keras.backend.backend()} backend of Keras is not supported"
    raise MurmurationError("CONFIG_INVALID", f"model: {problem}; set KERAS_BACKEND to jax or torch")


def require_single_process(model: Any) -> None:
    if keras.backend.backend() == "jax":
        from .._arrays.jax_backend import require_supported

        for each in model.weights:
            require_supported(each.path, keras.ops.convert_to_tensor(each.value))
    elif getattr(model, "ddp_model", None) is not None and model.ddp_model.process_group.size() > 1:
        hint = "make each process a peer of its own, without a process group"
        raise MurmurationError("CONFIG_INVALID", f"model: Keras under DistributedDataParallel is not supported; {hint}")


class Variables:
    """Implements `Model`."""

    framework = "keras"
    sync_hint = "let no other callback restore the weights after each step"

    def __init__(self, model: Any, samples: int = 0) -> None:
        """`samples` is the size of this peer's data, or 0 if it is unknown."""
        self._model = model
        self._adapted = [each for each in model._flatten_layers() if isinstance(each, keras.layers.Normalization)]
        self._statistics = [[each.copy() for each in layer.get_weights()] for layer in self._adapted]
        self._moments: dict[int, Mapping[str, int | str]] = {
            id(variable): {"layer": index, "moment": moment, "samples": samples}
            for index, layer in enumerate(self._adapted)
            for moment, variable in zip(("mean", "variance"), layer.weights)
        }
        optimizer: Any = getattr(model, "optimizer", None)
        # A loss scale wraps the optimizer.
        self.optimizer = getattr(optimizer, "inner_optimizer", optimizer)
        self.is_linear = isinstance(self.optimizer, keras.optimizers.SGD)
        weights = [each for each in model.weights if keras.backend.is_float_dtype(each.dtype)]
        trainable = {id(each) for each in model.trainable_weights}
        # Keras does not tell a frozen weight from a statistic. As a buffer, it is copied only if it has changed.
        self._variables: dict[str, tuple[Any, Role]] = {
            name: (each, "trainable" if id(each) in trainable else "buffer")
            for name, each in zip(_names_of([each.path for each in weights]), weights)
        }
        averages = [each for each in getattr(self.optimizer, "variables", ()) if each.name.endswith("_average")]
        self._variables |= {f"ema:{index}": (each, "average") for index, each in enumerate(averages)}

    def arrays(self) -> dict[str, tuple[Any, Role]]:
        return {key: (variable.value, role) for key, (variable, role) in self._variables.items()}

    def keys_by_id(self) -> dict[int, str]:
        return {id(variable): key for key, (variable, _) in self._variables.items()}

    def naming(self, key: str, shape: Shape) -> Naming:
        is_layer = key.endswith("kernel") and len(shape) > 1
        statistic = self._moments.get(id(self._variables[key][0]))
        return Naming(key, tuple(range(len(shape))), len(shape) - 1 if is_layer else None, statistic=statistic)

    def store(self, arrays: Mapping[str, Any]) -> None:
        for key, array in arrays.items():
            variable, _ = self._variables[key]
            if array is not variable.value:
                variable.assign(array)
        if any(self._variables[key][1] == "buffer" for key in arrays):
            self._refresh_statistics()

    def evaluating(self) -> contextlib.AbstractContextManager[tuple[()]]:
        return contextlib.nullcontext(())

    def learning_rate(self) -> float | None:
        return float(self.optimizer.learning_rate)

    def clear_momentum(self) -> None:
        for each in self.optimizer.variables:
            if each.name.endswith("_momentum"):
                each.assign(keras.ops.zeros_like(each.value))
            elif keras.backend.is_float_dtype(each.dtype):
                each.assign(keras.ops.nan_to_num(each.value, 0, 0, 0))

    def seed(self, seed: int) -> None:
        keras.utils.set_random_seed(seed)

    def _refresh_statistics(self) -> None:
        """These layers compute with copies of their variables, which compiled functions hold as constants."""
        for layer, known in zip(self._adapted, self._statistics):
            if all(map(np.array_equal, known, layer.get_weights())):
                continue
            known[:] = [each.copy() for each in layer.get_weights()]
            layer.finalize_state()
            self._model.predict_function = None
            retrace(self._model, "train")
            retrace(self._model, "test")


def _names_of(paths: Sequence[str]) -> list[str]:
    """Keras numbers unnamed layers across the whole process. This numbers them as if the model were the first one."""
    classes = {each.__name__.replace("_", "").lower() for each in _subclasses(keras.Layer)}
    parts = [[_stem_and_number(part, classes) for part in path.split("/")] for path in paths]
    numbers = collections.defaultdict(set)
    for stem, number in (part for path in parts for part in path):
        numbers[stem].add(number)
    ranks = {(stem, number): rank for stem in numbers for rank, number in enumerate(sorted(numbers[stem]))}
    renumbered = ["/".join(_numbered(part[0], ranks[part]) for part in path) for path in parts]
    # The layers of a nested model may have the same paths as those of another.
    counts: collections.Counter[str] = collections.Counter()
    names = []
    for name in renumbered:
        names.append(f"{counts[name]}/{name}" if counts[name] else name)
        counts[name] += 1
    return names


def _stem_and_number(part: str, classes: set[str]) -> tuple[str, int]:
    match = re.fullmatch(r"(.+)_(\d+)", part)
    is_automatic = match is not None and match[1].replace("_", "") in {*classes, "variable"}
    return (match[1], int(match[2])) if match and is_automatic else (part, 0)


def _numbered(stem: str, number: int) -> str:
    return f"{stem}_{number}" if number else stem


def _subclasses(base: type) -> Iterator[type]:
    yield base
    subclasses: list[type] = base.__subclasses__()
    for each in subclasses:
        yield from _subclasses(each)
