import json
from pathlib import Path

import torch
import yolo_boxes

import murmuration.ultralytics

from . import task


def tiny_detector(folder):
    backbone = [[-1, 1, "Conv", [width, 3, 2]] for width in (8, 16, 16)]
    folder.mkdir(exist_ok=True)
    (folder / "tiny.yaml").write_text(json.dumps({"nc": 3, "backbone": backbone, "head": [[[2], 1, "Detect", ["nc"]]]}))
    return yolo_boxes.offline_model(folder, folder / "tiny.yaml")


def train(options, plan):
    model = tiny_detector(plan.folder / f"settings-{options['shard']}")
    callback = murmuration.ultralytics.attach(model, **options)
    seen, losses, observed = [], [], {}

    def on_train_start(trainer):
        observed.update(
            first_step=callback.swarm.steps, preprocess=trainer.preprocess_batch, step=trainer.optimizer_step
        )

        def preprocess(batch):
            seen.extend(int(Path(each).stem) for each in batch["im_file"])
            return observed["preprocess"](batch)

        def step():
            # The trainer clips its gradients, so a bad step has to come from the learning rate.
            groups, scale = trainer.optimizer.param_groups, plan.scale(len(losses))
            rates = [each["lr"] for each in groups]
            for each in groups:
                each["lr"] *= scale
            observed["step"]()
            for each, rate in zip(groups, rates):
                each["lr"] = rate
            losses.append(trainer.loss.item())

        trainer.preprocess_batch, trainer.optimizer_step = preprocess, step

    model.add_callback("on_train_start", on_train_start)
    data = yolo_boxes.write_dataset(plan.folder / f"data-{options['shard']}", task.SAMPLES // 4)
    epochs = plan.steps * yolo_boxes.BATCH // (task.SAMPLES // 4)
    schedule = {"optimizer": "SGD", "lr0": task.LEARNING_RATE / 10, "lrf": 0.5, "warmup_epochs": 0}
    yolo_boxes.fit(model, data, plan.folder, epochs, val=False, **schedule)
    trainer = model.trainer
    return task.result(
        callback.swarm,
        callback.summary,
        first_step=observed["first_step"],
        seen=seen[: task.SAMPLES // 8],
        weights=[each.data for each in trainer.model.parameters()],
        ema=yolo_boxes.saved_weights(trainer.last),
        loss=sum(losses[-8:]) / sum(losses[:8]),
        learning_rate=10 * trainer.optimizer.param_groups[0]["lr"],
    )


def train_and_reload(options, path):
    folder = path.with_suffix("")
    model = tiny_detector(folder)
    callback = murmuration.ultralytics.attach(model, **options)
    yolo_boxes.fit(model, yolo_boxes.write_dataset(folder, 32), folder, 1, val=False)
    images = torch.rand(1, 3, 64, 64, generator=torch.Generator().manual_seed(0))
    return callback.summary, [type(model)(model.trainer.last).model.eval()(images)[0].data.numpy()]
