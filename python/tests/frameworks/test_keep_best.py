"""Every client pools its validation, and a run that overfits ends with its best model.

Training moves one weight from 0 to 1, but the validation data of the two sites has its optimum at 0.5.
"""

import contextlib
import os

import numpy as np
import pytest
import torch
import yolo_boxes
from torch.utils.data import DataLoader

import murmuration
from clients.with_ultralytics import tiny_detector
from support import assert_agree, in_process, places

EPOCHS, STEPS, RATE = 12, 48, 0.002
TARGETS = [np.full((2, 1), 0.2, np.float32), np.full((6, 1), 0.6, np.float32)]


def with_jax(place, targets, folder):
    import jax.numpy as jnp

    with murmuration.jax.join({"w": jnp.zeros(1)}, keep_best="loss", optimizer="linear", **place) as swarm:
        params, losses = swarm.params, []
        for _ in range(EPOCHS):
            for _ in range(STEPS):
                params = swarm.step({"w": params["w"] + 2 * RATE * (1 - params["w"])})
            scores = swarm.evaluate(lambda: {"loss": jnp.mean((swarm.params["w"] - targets) ** 2)}, len(targets))
            losses.append(scores["loss"])
    return swarm.finish(), losses, [swarm.params["w"].item()]


def with_jax_average(place, targets, folder):
    params, losses = {"w": np.zeros(1, np.float32), "epoch": np.zeros(1, np.float32)}, []
    with murmuration.jax.join(params, buffers="epoch", broadcast_buffers=False, keep_best="loss", **place) as swarm:
        params, swarm.ema = swarm.params, swarm.params["w"]
        for epoch in np.arange(EPOCHS, dtype=np.float32)[:, None]:
            for _ in range(STEPS):
                params = swarm.step({"w": params["w"] + 2 * RATE * (1 - params["w"]), "epoch": epoch})
                swarm.ema = 0.98 * swarm.ema + 0.02 * params["w"]
            losses.append(swarm.evaluate(lambda: {"loss": ((swarm.ema - targets) ** 2).mean()}, len(targets))["loss"])
    assert swarm.params["epoch"].item() == np.argmin(losses)
    return swarm.finish(), losses, [swarm.ema.item()]


def with_mlx(place, targets, folder):
    import mlx.core as mx
    from mlx import nn, optimizers

    model, optimizer, losses = nn.Module(), optimizers.SGD(RATE), []
    model.w = mx.zeros(1)
    with murmuration.mlx.join(model, optimizer, keep_best="loss", **place) as swarm:
        for _ in range(EPOCHS):
            for _ in range(STEPS):
                optimizer.update(model, {"w": 2 * (model.w - 1)})
                swarm.step()
            scores = swarm.evaluate(lambda: {"loss": (model.w - mx.array(targets)).square().mean()}, len(targets))
            losses.append(scores["loss"])
    return swarm.finish(), losses, [model.w.item()]


def with_keras(place, targets, folder, use_ema=False):
    os.environ["KERAS_BACKEND"] = "torch" if "join" in place else "jax"
    import keras

    model = keras.Sequential([keras.Input([1]), keras.layers.Dense(1, use_bias=False, kernel_initializer="zeros")])
    model.compile(keras.optimizers.SGD(RATE, use_ema=use_ema, ema_momentum=0.98), "mse")
    callback, ones = murmuration.keras.SwarmCallback(keep_best="val_loss", **place), np.ones((STEPS, 1))
    saving = keras.callbacks.ModelCheckpoint(folder / "best.keras", save_best_only=True)
    swaps = [keras.callbacks.SwapEMAWeights(swap_on_epoch=True)] * use_ema
    callbacks = [callback, *swaps, keras.callbacks.EarlyStopping(patience=2, restore_best_weights=use_ema), saving]
    history = model.fit(ones, ones, 1, EPOCHS, 0, callbacks, validation_data=(np.ones_like(targets), targets)).history
    weights = [each.get_weights()[0].item() for each in (model, keras.saving.load_model(folder / "best.keras"))]
    return callback.summary, history["val_loss"], weights


def with_keras_average(*arguments):
    return with_keras(*arguments, use_ema=True)


class Scalar(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.w = torch.nn.Parameter(torch.zeros(1))

    def forward(self, labels):
        return {"loss": (self.w - labels).square().mean()}


def with_trainer(place, targets, folder):
    from safetensors.torch import load_file
    from transformers import EarlyStoppingCallback, Trainer, TrainingArguments

    settings = {"optim": "sgd", "learning_rate": RATE, "lr_scheduler_type": "constant", "max_grad_norm": 0}
    settings |= {"eval_strategy": "epoch", "save_strategy": "epoch", "metric_for_best_model": "loss"}
    # One peer also has the Trainer's own option.
    settings |= {"load_best_model_at_end": "join" in place, "disable_tqdm": True}
    args = TrainingArguments(folder, num_train_epochs=EPOCHS, per_device_train_batch_size=1, **settings)
    model, callback = Scalar(), murmuration.transformers.SwarmCallback(keep_best="eval_loss", **place)
    data = {"train_dataset": [{"labels": 1.0}] * STEPS, "eval_dataset": [{"labels": each} for each in targets]}
    trainer = Trainer(model, args, callbacks=[callback, EarlyStoppingCallback(2)], **data)
    trainer.train()
    losses = [each["eval_loss"] for each in trainer.state.log_history if "eval_loss" in each]
    saved = load_file(f"{trainer.state.best_model_checkpoint}/model.safetensors")
    return callback.summary, losses, [model.w.item(), saved["w"].item()]


def with_lightning(place, targets, folder):
    import lightning
    from lightning.pytorch.callbacks import EarlyStopping, ModelCheckpoint

    class Module(Scalar, lightning.LightningModule):
        def training_step(self, batch):
            return self(batch)

        def validation_step(self, batch):
            self.log("val_loss", self(batch)["loss"])

        def on_train_epoch_end(self):
            losses.append(self.trainer.callback_metrics["val_loss"].item())

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), RATE)

    model, losses, saving = Module(), [], ModelCheckpoint(folder, monitor="val_loss")
    callback = murmuration.lightning.SwarmCallback(keep_best="val_loss", **place)
    callbacks = [callback, saving, EarlyStopping("val_loss", patience=2)]
    trainer = lightning.Trainer(max_epochs=EPOCHS, callbacks=callbacks, logger=False, enable_progress_bar=False)
    trainer.fit(model, DataLoader(torch.ones(STEPS, 1)), DataLoader(targets, batch_size=4))
    return callback.summary, losses, [model.w.item(), torch.load(saving.best_model_path)["state_dict"]["w"].item()]


def with_lightning_teacher(place, targets, folder):
    """It scores a frozen tensor that changes after each validation, on two loaders, under a name of its own."""
    import lightning
    from lightning.pytorch.callbacks import ModelCheckpoint

    class Module(Scalar, lightning.LightningModule):
        def training_step(self, batch):
            return self(batch)

        def validation_step(self, batch, batch_idx, dataloader_idx):
            self.log("merit", -(self.teacher - batch).square().mean())

        def on_train_epoch_end(self):
            losses.append(-self.trainer.callback_metrics[name].item())
            self.teacher += 0.1

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), RATE)

    model, losses, name = Module(), [], "merit/dataloader_idx_0"
    model.teacher = torch.nn.Parameter(torch.zeros(1), requires_grad=False)
    callback = murmuration.lightning.SwarmCallback(keep_best=name, **place)
    callbacks = [callback, ModelCheckpoint(folder, monitor=name, mode="max")]
    trainer = lightning.Trainer(max_epochs=EPOCHS, callbacks=callbacks, logger=False, enable_progress_bar=False)
    trainer.fit(model, DataLoader(torch.ones(4, 1)), [DataLoader(targets), DataLoader(torch.ones(9, 1))])
    return callback.summary, losses, [model.teacher.item()]


def with_ultralytics(place, targets, folder):
    model, scores, seen = tiny_detector(folder), [], []
    callback = murmuration.ultralytics.attach(model, keep_best="fitness", **place)

    def replace_fitness(trainer):
        get_stats = trainer.validator.get_stats
        trainer.validator.get_stats = lambda: {**get_stats(), "fitness": 1 - abs(trainer.epoch / 4 - targets.mean())}

    def record(trainer):
        scores.append(trainer.fitness)
        seen.append(yolo_boxes.saved_weights(trainer.last))

    model.add_callback("on_train_start", replace_fitness)
    model.add_callback("on_model_save", record)
    yolo_boxes.fit(model, yolo_boxes.write_dataset(folder, 4 * len(targets)), folder, EPOCHS, patience=2)
    return callback.summary, scores, [seen[2], yolo_boxes.saved_weights(model.trainer.best)]


def run_peer(send, client, place, folder):
    shard = place.get("shard", 0)
    send(client(place, TARGETS[shard], folder / str(shard)))


def run_peer_of_each(send, runs, folder):
    for index, (client, place) in enumerate(runs):
        (own := folder / str(index)).mkdir(exist_ok=True)
        run_peer(send, client, place, own)


def run_pairs(pairs, folder):
    """Returns the scores and the models of each pair of clients. They share two processes, and so their imports."""
    swarms, results = [zip(pair, places(2)) for pair in pairs], []
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(in_process(run_peer_of_each, runs, folder)) for runs in zip(*swarms)]
        for _ in pairs:
            summaries, scores, models = zip(*(receive() for _, receive in peers))
            assert_agree(summaries)
            assert scores[0] == scores[1]
            results.append((scores[0], [*models[0], *models[1]]))
    return results


PAIRS = {
    "jax and mlx": [(with_jax, with_mlx), (with_jax_average, with_jax_average)],
    "keras": [(with_keras, with_keras), (with_keras_average, with_keras_average)],
    "trainer": [(with_trainer, with_trainer)],
    "lightning": [(with_lightning, with_lightning), (with_lightning_teacher, with_lightning_teacher)],
}


@pytest.mark.parametrize("clients", PAIRS)
def test_the_final_models_and_the_best_checkpoints_have_the_lowest_pooled_loss(clients, tmp_path):
    for losses, weights in run_pairs(PAIRS[clients], tmp_path):
        (weight,) = set(weights)
        assert np.mean((weight - np.concatenate(TARGETS)) ** 2) == pytest.approx(min(losses), abs=1e-5)
        assert losses[0] > min(losses) < losses[-1]


def test_ultralytics_stops_by_the_pooled_fitness_and_saves_equal_best_weights(tmp_path):
    pytest.importorskip("cv2", reason="OpenCV needs libGL", exc_type=ImportError)
    ((scores, (first, *others)),) = run_pairs([(with_ultralytics, with_ultralytics)], tmp_path)
    assert scores == pytest.approx([0.5, 0.725, 0.85, 0.75, 0.5])
    assert all(all(map(np.array_equal, first, each)) for each in others)


def with_a_visitor(send, place):
    """It takes part in the fifth and the sixth evaluation. Its data is so hard that all others have a lower loss."""
    model = Scalar()
    swarm = murmuration.join(model, **place)
    send([swarm.evaluate(lambda: dict.fromkeys(["eval_loss", "val_loss"], 9), int(epoch >= 4)) for epoch in range(6)])
    swarm.leave()


@pytest.mark.parametrize(("client", "name"), [(with_trainer, "eval_loss"), (with_lightning, "val_loss")])
def test_a_trainers_best_checkpoint_is_compared_on_the_sites_that_remain(client, name, tmp_path):
    first, second = places(2)
    with (
        in_process(with_a_visitor, first) as (_, receive_visitor),
        in_process(run_peer, client, second, tmp_path) as (_, receive),
    ):
        pooled, (_, _, weights) = receive_visitor(), receive()
    (weight,) = set(weights)
    assert (9 + np.sum((weight - TARGETS[1]) ** 2)) / 7 < min(each[name] for each in pooled[4:]) - 0.01


def train_by_distance(folder, **options):
    from transformers import Trainer, TrainingArguments

    class Predicting(Scalar):
        def forward(self, labels):
            return {**super().forward(labels), "logits": labels}

    settings = {"optim": "sgd", "learning_rate": 0.04, "eval_strategy": "epoch", "save_strategy": "epoch"}
    settings |= {"load_best_model_at_end": True, "metric_for_best_model": "distance", "greater_is_better": False}
    model, data = Predicting(), dict.fromkeys(["train_dataset", "eval_dataset"], [{"labels": 1.0}] * 64)
    args, callback = (
        TrainingArguments(folder, num_train_epochs=6, **settings),
        murmuration.transformers.SwarmCallback(**options),
    )
    trainer = Trainer(
        model, args, callbacks=[callback], compute_metrics=lambda _: {"distance": abs(model.w.item() - 0.5)}, **data
    )
    trainer.train()
    return abs(model.w.item() - 0.5), trainer.state


@pytest.mark.own_process
def test_the_trainers_metric_and_direction_decide(tmp_path):
    distance, state = train_by_distance(tmp_path, keep_best="eval_distance")
    assert distance == state.best_metric == min(each.get("eval_distance", 1) for each in state.log_history)
    with pytest.raises(murmuration.MurmurationError, match="the same metric"):
        train_by_distance(tmp_path, keep_best="eval_loss")
    with pytest.raises(murmuration.MurmurationError, match="the same direction"):
        train_by_distance(tmp_path, keep_best="eval_distance", greater_is_better=True)


@pytest.mark.own_process
def test_lightning_refuses_to_keep_weights_that_a_callback_replaces():
    import lightning
    from lightning.pytorch.callbacks import EMAWeightAveraging, LambdaCallback
    from lightning.pytorch.demos import BoringModel

    swapping = LambdaCallback(on_validation_epoch_start=lambda _, module: module.layer.reset_parameters())
    for callback, culprit in [(EMAWeightAveraging(), "EMAWeightAveraging"), (swapping, "a validation hook")]:
        callbacks = [callback, murmuration.lightning.SwarmCallback(keep_best="val_loss")]
        trainer = lightning.Trainer(max_epochs=1, callbacks=callbacks, logger=False, enable_checkpointing=False)
        with pytest.raises(murmuration.MurmurationError, match=f"keep_best: {culprit} replaces"):
            trainer.fit(BoringModel())
