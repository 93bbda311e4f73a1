"""The manual's lines for `join_ddp` in the Hugging Face Trainer and in Lightning."""

import os
import re

import lightning
import pytest
import torch
from torch.utils.data import DataLoader
from transformers import Trainer, TrainerCallback, TrainingArguments

import murmuration
from ddp_support import in_group, weights_of
from language_model import tiny_gpt2
from murmuration._core import live_swarms
from support import ROOT, loss_of, mlp


def block_with(text, **names):
    blocks = re.findall("```python\n(.*?)```", (ROOT / "docs/guides/ddp.md").read_text(), re.DOTALL)
    exec(next(each for each in blocks if text in each), {"murmuration": murmuration, **names})


def with_transformers(folder, on_end):
    class Ending(TrainerCallback):
        def on_train_end(self, *_, **__):
            on_end(model)

    model, samples = tiny_gpt2(), [{"input_ids": [index] * 8, "labels": [index] * 8} for index in range(64)]
    args = TrainingArguments(folder, use_cpu=True, max_steps=8, per_device_train_batch_size=2, save_strategy="no")
    block_with("TrainerCallback", trainer=Trainer(model, args, train_dataset=samples, callbacks=[Ending]))
    return model


def with_lightning(_, on_end):
    class Regression(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = mlp()

        def training_step(self, batch):
            return loss_of(self.net, batch.item())

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters())

    ending = lightning.pytorch.callbacks.LambdaCallback(on_train_end=lambda _, module: on_end(module))
    quiet = {"logger": False, "enable_checkpointing": False, "enable_progress_bar": False}
    trainer = lightning.Trainer(accelerator="cpu", devices=2, strategy="ddp", max_epochs=1, callbacks=[ending], **quiet)
    block_with("lightning.Callback", trainer=trainer, module=(module := Regression()), loader=DataLoader(range(16)))
    return module


def run_rank(rank, fit, folder):
    ranks = {"RANK": rank, "LOCAL_RANK": rank, "GROUP_RANK": 0, "WORLD_SIZE": 2, "LOCAL_WORLD_SIZE": 2}
    launcher = {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": 1, "TORCHELASTIC_RUN_ID": "test", **ranks}
    os.environ.update({name: str(value) for name, value in launcher.items()})
    results = []

    def on_end(model):
        (swarm,) = live_swarms._live
        results.extend([weights_of(model), swarm.steps])

    model = fit(folder, on_end)
    return [*results, weights_of(model)]


@pytest.mark.parametrize("fit", [with_transformers, with_lightning])
def test_the_ranks_train_as_a_swarm(fit, tmp_path):
    (replica, *ending), (other_replica, *other_ending) = in_group(2, run_rank, fit, tmp_path)
    assert replica != other_replica
    assert ending == other_ending
    assert ending[0] == 8
