import os

import pytest
import torch

from murmuration import _live_swarms

os.environ["HF_HUB_OFFLINE"] = "1"
os.environ["CUDA_VISIBLE_DEVICES"] = ""
os.environ["OMP_NUM_THREADS"] = "1"
torch.set_num_threads(1)

# The tests must not join the run of a launcher that started them.
for name in list(os.environ):
    if name.startswith(("MURMUR_", "SLURM_", "OMPI_", "PMI_")) or name in ("RANK", "JOB_COMPLETION_INDEX"):
        del os.environ[name]


@pytest.fixture(autouse=True)
def _close_sidecars():
    """Ends the peers that a failed test has left behind."""
    yield
    for swarm in list(_live_swarms._live):
        swarm.leave()
