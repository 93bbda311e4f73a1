"""The core imports no framework, and the private parts of other packages that the client relies on are still there."""

import importlib
import inspect
import subprocess
import sys

import pytest
import torch

from support import ROOT


def test_the_package_and_its_core_load_no_framework():
    code = "import sys, murmuration, murmuration._core.membership; print({'torch', 'numpy'} & sys.modules.keys())"
    result = subprocess.run([sys.executable, "-c", code], cwd=ROOT / "python/src", capture_output=True, text=True)
    assert result.stdout == "set()\n"


@pytest.mark.parametrize(
    ("module", "owner", "name", "user"),
    [
        ("torch.optim", "Optimizer", "profile_hook_step", "step_counter.py"),
        ("torch.distributed.tensor", "DTensor", "__create_chunk_list__", "model_tensor.py"),
        ("torch.distributed", "distributed_c10d", "_new_process_group_helper", "process_group.py"),
        ("torch.distributed.fsdp", "FSDPModule", "reshard", "model.py"),
        ("transformers", "Trainer", "_evaluate", "trainer_hooks.py"),
        ("transformers", "Trainer", "_run_epoch", "trainer_hooks.py"),
        ("transformers", "Trainer", "_finalize_training", "trainer_hooks.py"),
        ("transformers", "Trainer", "_load_best_model", "transformers.py"),
    ],
)
def test_a_method_is_still_there(module, owner, name, user):
    found = getattr(importlib.import_module(module), owner)
    assert hasattr(found, name), f"{module} no longer has {owner}.{name}, on which {user} relies"


def test_the_trainer_still_passes_its_first_epoch_by_name():
    parameters = inspect.signature(importlib.import_module("transformers").Trainer._run_epoch).parameters
    assert {"epoch", "epochs_trained"} <= parameters.keys(), "trainer_hooks.py calls Trainer._run_epoch with these"


def test_the_attributes_of_instances_are_still_there():
    lightning = importlib.import_module("lightning.pytorch")
    loop = lightning.Trainer(logger=False, enable_checkpointing=False, accelerator="cpu").fit_loop
    optimizer = torch.optim.SGD([torch.zeros(1)], lr=1)
    chained = torch.optim.lr_scheduler.ChainedScheduler([torch.optim.lr_scheduler.ConstantLR(optimizer)])
    for instance, name, user in [
        (loop, "_combined_loader", "lightning.py"),
        (loop, "_data_fetcher", "lightning.py"),
        (lightning.callbacks.ModelCheckpoint(), "_last_global_step_saved", "lightning.py"),
        (chained, "_schedulers", "schedulers.py"),
        (torch.nn.Module(), "_non_persistent_buffers_set", "model.py"),
        (torch.utils.data.DataLoader([0]), "_iterator", "split.py"),
    ]:
        assert hasattr(instance, name), f"{type(instance).__name__} no longer has {name}, on which {user} relies"
