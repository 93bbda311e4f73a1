"""What is particular to Ultralytics. test_contract.py has what all clients promise."""

import contextlib
import os

import numpy as np
import pytest
import torch
import yolo_boxes

import murmuration.ultralytics
from clients.with_ultralytics import tiny_detector
from support import assert_agree, faults_in, in_process, places


@pytest.fixture(autouse=True)
def _require_opencv():
    pytest.importorskip("cv2", reason="OpenCV needs libGL", exc_type=ImportError)


def train(send, place, folder, settings):
    own = folder / str(place.get("shard", 0))
    # One run has a real detector, which is large enough to be streamed.
    model = yolo_boxes.offline_model(own, "yolov8n.yaml") if "nbs" in settings else tiny_detector(own)
    murmuration.ultralytics.attach(model, name="replaced by the next line")
    callback = murmuration.ultralytics.attach(model, **place)
    # The patience counts only from the first fitness above zero, which a random number of epochs would precede.
    model.add_callback("on_train_start", lambda trainer: setattr(trainer.stopper, "best_fitness", 1))
    yolo_boxes.fit(model, yolo_boxes.write_dataset(own, 32), folder, name="same", exist_ok=True, **settings)
    send((callback.summary, model.trainer.last, yolo_boxes.saved_weights(model.trainer.last)))


@pytest.mark.parametrize(
    "settings",
    [
        [{"epochs": 2, "nbs": 16, "seed": seed} for seed in range(2)],
        [{"epochs": 1000, "patience": 2}, {"epochs": 1000, "patience": 0}],
    ],
    ids=["accumulating", "stopping early"],
)
def test_two_peers_in_one_folder_save_equal_weights(settings, tmp_path):
    with contextlib.ExitStack() as stack:
        peers = [
            stack.enter_context(in_process(train, place, tmp_path, own)) for place, own in zip(places(2), settings)
        ]
        summaries, paths, weights = zip(*(receive() for _, receive in peers))
    assert_agree(summaries)
    assert paths[0] != paths[1]
    assert all(map(np.array_equal, *weights))
    assert [(each["steps"] > 0, faults_in(each)) for each in summaries] == [(True, [])] * 2


def count_batches(folder, interrupted_epoch, **options):
    model, epochs = tiny_detector(folder), []
    callback = murmuration.ultralytics.attach(model, **options)

    def record(trainer):
        if trainer.epoch == interrupted_epoch:
            callback.swarm.leave()
            raise InterruptedError
        epochs.append(trainer.epoch)

    model.add_callback("on_train_batch_start", record)
    with contextlib.suppress(InterruptedError):
        yolo_boxes.fit(model, yolo_boxes.write_dataset(folder, 32), folder, 6, batch=2, nbs=8, val=False)
    return np.bincount(epochs).tolist()


@pytest.mark.own_process
def test_the_steps_of_the_warm_up_count_toward_max_steps(tmp_path):
    *whole, last = count_batches(tmp_path, None, max_steps="auto")
    # The batches after the last optimizer step are skipped.
    assert (whole, last > 12) == ([16] * 5, True)


@pytest.mark.own_process
def test_a_restart_during_the_warm_up_skips_no_epoch(tmp_path):
    count_batches(tmp_path, 3, state=tmp_path / "state")
    assert count_batches(tmp_path, None, state=tmp_path / "state")[3:] == [16] * 3


def train_with_classes(send, place, folder):
    own = folder / str(shard := place.get("shard", 0))
    model = tiny_detector(own)
    yolo_boxes.COLORS = yolo_boxes.COLORS[:: -1 if shard else 1]
    murmuration.ultralytics.attach(model, **place)
    try:
        yolo_boxes.fit(model, yolo_boxes.write_dataset(own, 16), own, 1, val=False)
    except murmuration.MurmurationError as error:
        send("the names of this peer's classes" in str(error))
    else:
        send(False)


def test_a_site_with_other_class_names_is_refused(tmp_path):
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(in_process(train_with_classes, place, tmp_path)) for place in places(2)]
        assert [receive() for _, receive in peers] == [False, True]


class DdpOnCpu(torch.nn.parallel.DistributedDataParallel):
    def __init__(self, module, device_ids, **options):
        super().__init__(module, **options)


def stop_early_as_rank(send, rank, folder):
    os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE="2")
    model = tiny_detector(folder / str(rank))
    from ultralytics.models.yolo.detect import DetectionTrainer

    class Stalled(DetectionTrainer):
        def train(self):
            self.world_size = 2
            super().train()

        def _setup_ddp(self):
            torch.distributed.init_process_group("gloo", (folder / "store").as_uri(), rank=rank, world_size=2)

        def validate(self):
            return (None, None) if rank else ({}, 0.5)

        def final_eval(self):
            pass

    torch.nn.parallel.DistributedDataParallel = DdpOnCpu
    callback = murmuration.ultralytics.attach(model, peers=1)
    yolo_boxes.fit(model, yolo_boxes.write_dataset(folder / str(rank), 16), folder, 10, patience=1, trainer=Stalled)
    send((model.trainer.epoch, callback.summary["complete"]))


def test_all_ranks_of_a_site_stop_early(tmp_path):
    with contextlib.ExitStack() as stack:
        ranks = [stack.enter_context(in_process(stop_early_as_rank, rank, tmp_path)) for rank in range(2)]
        assert [receive() for _, receive in ranks] == [(1, True)] * 2
