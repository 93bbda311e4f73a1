"""What is particular to Ultralytics. The long tests of test_contract.py have what all clients promise."""

import contextlib

import numpy as np
import pytest
import yolo_boxes

import murmuration.ultralytics
from support import assert_agree, faults_in, in_process, places


def train(send, place, folder, settings):
    own = folder / str(place.get("shard", 0))
    model = yolo_boxes.offline_model(own, "yolov8n.yaml")
    murmuration.ultralytics.attach(model, name="replaced by the next line")
    callback = murmuration.ultralytics.attach(model, **place)
    yolo_boxes.fit(model, yolo_boxes.write_dataset(own, 32), folder, name="same", exist_ok=True, **settings)
    send((callback.summary, model.trainer.last, yolo_boxes.saved_weights(model.trainer.last)))


@pytest.mark.parametrize(
    "settings",
    [
        [{"epochs": 2, "nbs": 16, "seed": seed} for seed in range(2)],
        pytest.param([{"epochs": 1000, "patience": 2}, {"epochs": 1000, "patience": 0}], marks=pytest.mark.long),
    ],
    ids=["accumulating", "stopping early"],
)
def test_two_peers_in_one_folder_save_equal_weights(settings, tmp_path):
    pytest.importorskip("cv2", reason="OpenCV needs libGL", exc_type=ImportError)
    with contextlib.ExitStack() as stack:
        peers = [
            stack.enter_context(in_process(train, place, tmp_path, own)) for place, own in zip(places(2), settings)
        ]
        summaries, paths, weights = zip(*(receive() for _, receive in peers))
    assert_agree(summaries)
    assert paths[0] != paths[1]
    assert all(map(np.array_equal, *weights))
    assert all(each["steps"] > 0 and faults_in(each) == [] for each in summaries)
