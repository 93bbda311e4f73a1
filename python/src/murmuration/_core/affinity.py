"""Lets a child process use all cores of the job, although OpenMP has bound the thread that starts it to one."""

import contextlib
import ctypes
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

_BINDING_VARIABLES = ("OMP_PROC_BIND", "OMP_PLACES", "GOMP_CPU_AFFINITY", "KMP_AFFINITY")
_OPENMP_LIBRARY = re.compile(r"/.*/lib[gi]?omp5?[-.][^/\n]*$", re.MULTILINE)


@contextlib.contextmanager
def on_all_cores() -> Iterator[None]:
    """Unbinds the calling thread, whose affinity a new process inherits."""
    if sys.platform != "linux" or not any(name in os.environ for name in _BINDING_VARIABLES):
        yield
        return
    bound = os.sched_getaffinity(0)
    with contextlib.suppress(OSError):
        os.sched_setaffinity(0, bound | _openmp_cores())
    try:
        yield
    finally:
        with contextlib.suppress(OSError):
            os.sched_setaffinity(0, bound)


def _openmp_cores() -> set[int]:
    """Returns the cores of all OpenMP places, which a runtime derives from the affinity that the job began with."""
    cores: set[int] = set()
    for path in set(_OPENMP_LIBRARY.findall(Path("/proc/self/maps").read_text(errors="surrogateescape"))):
        with contextlib.suppress(AttributeError, OSError):
            runtime = ctypes.CDLL(path)
            for place in range(runtime.omp_get_num_places()):
                ids = (ctypes.c_int * runtime.omp_get_place_num_procs(place))()
                runtime.omp_get_place_proc_ids(place, ids)
                cores.update(ids)
    return cores
