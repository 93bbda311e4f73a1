"""What every client promises, with a streamed model. Each pair of peers runs four times in its two processes."""

import importlib
import os

import numpy as np
import pytest

from clients import task, with_pytorch
from support import PINNED_PLAN, assert_agree, events_in, in_process, places

STEPS, BAD_STEP = 64, 24
# A fast peer may have taken all the steps of the first run, and must have some left in the second.
RESUMED_STEPS = 160


def run_peer(send, client, runs):
    module, _, backend = client.partition("-")
    os.environ["KERAS_BACKEND"] = backend
    loops = importlib.import_module(f"clients.with_{module}")
    # The last run of every client has the default plan.
    os.environ[PINNED_PLAN] = "1"
    for options, plan in runs[:-1]:
        send(loops.train(options, plan))
    del os.environ[PINNED_PLAN]
    send(loops.train_and_reload(*runs[-1]))


def runs_of(shard, all_places, folder):
    shared, resumed, compressed, reloaded = ({**each[shard], "shard": shard} for each in all_places)
    state = folder / f"state-{shard}"
    unequal = {"pause": 0.3} if shard == 1 else {"bad_step": BAD_STEP}
    compression = {"sparsity": 0.5, "bits": 4} if shard == 1 else {}
    return [
        ({**shared, "max_steps": STEPS, "state": state}, task.Plan("shared", STEPS, folder, **unequal)),
        ({**resumed, "state": state}, task.Plan("resumed", RESUMED_STEPS, folder)),
        ({**compressed, "max_steps": STEPS, **compression}, task.Plan("compressed", STEPS, folder)),
        (reloaded, folder / f"{shard}.mur"),
    ]


@pytest.fixture(
    scope="module",
    params=[
        pytest.param(("mlx", "mlx"), marks=pytest.mark.frameworks),
        ("pytorch", "pytorch"),
        pytest.param(("jax", "jax"), marks=pytest.mark.frameworks),
        pytest.param(("keras-jax", "keras-torch"), marks=pytest.mark.frameworks),
        pytest.param(("ultralytics", "ultralytics"), marks=pytest.mark.frameworks),
    ],
    ids="+".join,
)
def runs(request, tmp_path_factory):
    """The first run shares its work, and its fast peer has a bad batch. The second resumes it. The third compresses."""
    folder, all_places = tmp_path_factory.mktemp("contract"), [places(2) for _ in range(4)]
    first, second = request.param
    with (
        in_process(run_peer, first, runs_of(0, all_places, folder)) as (_, receive_first),
        in_process(run_peer, second, runs_of(1, all_places, folder)) as (_, receive_second),
    ):
        names = "shared", "resumed", "compressed", "reloaded"
        results = {name: (receive_first(), receive_second()) for name in names}
    return {**results, "folder": folder, "is_detector": first == "ultralytics"}


def are_equal(first, second):
    return len(first) == len(second) > 0 and all(map(np.array_equal, first, second))


@pytest.mark.parametrize("run", ["shared", "resumed"])
def test_peers_learn_and_end_with_equal_weights_and_averages(runs, run):
    first, second = runs[run]
    assert_agree(runs[run])
    assert are_equal(first["weights"], second["weights"])
    assert are_equal(first["ema"], second["ema"])
    assert not are_equal(first["ema"], first["weights"])
    # One machine ends between 0.035 and 0.05 after the first run's steps.
    assert first["loss"] < (1.1 if runs["is_detector"] else 0.1)


def test_the_shares_of_the_data_are_disjoint_and_cover_it(runs):
    first, second = (each["first_share"] for each in runs["compressed"])
    assert len(first) == len(second) > 0
    assert sorted([*first, *second]) == list(range(2 * len(first)))


def test_the_fast_peer_does_more_of_the_work_and_both_reach_the_end_of_the_schedule(runs):
    fast, slow = runs["shared"]
    assert fast["steps"] > STEPS > slow["steps"]
    for peer in runs["shared"]:
        assert peer["progress"] == STEPS
        assert peer["learning_rate"] == pytest.approx(task.LEARNING_RATE / 2, rel=0.3 if runs["is_detector"] else 0.05)


def test_a_bad_step_is_discarded(runs):
    assert ["UPDATE_DISCARDED" in each["warnings"] for each in runs["shared"]] == [True, False]


def test_scores_are_logged(runs):
    events = events_in(runs["folder"] / "state-0/events.jsonl", "logged")
    assert any("loss" in name for event in events for name in event["values"])


def test_peers_resume_from_their_state_and_take_only_the_remaining_steps(runs):
    for peer in runs["resumed"]:
        assert peer["first_step"] > 0
        assert peer["first_step"] + peer["steps"] == pytest.approx(RESUMED_STEPS, abs=16 * runs["is_detector"])


def test_one_peer_prunes_and_quantizes_its_replica(runs):
    dense, compressed = runs["compressed"]
    assert_agree(runs["compressed"])
    assert dense["replica_fingerprint"] == dense["fingerprint"] != compressed["replica_fingerprint"]
    ours, theirs = (
        max((each for each in peer["weights"] if each.ndim > 1), key=np.size) for peer in (compressed, dense)
    )
    assert np.mean(ours == 0) >= 0.5 > np.mean(theirs == 0)
    assert len(np.unique(ours)) < ours.size / 4
    assert compressed["loss"] < (1.1 if runs["is_detector"] else 0.3)


def test_sites_with_different_statistics_predict_alike_and_so_do_their_files(runs):
    summaries, predictions = zip(*runs["reloaded"])
    assert_agree(summaries)
    assert all(np.array_equal(own[0], each) for own in predictions for each in own)
    # Another backend rounds differently.
    np.testing.assert_allclose(*predictions, rtol=0, atol=1e-5)
    for shard in () if runs["is_detector"] else range(2):
        in_pytorch = with_pytorch.predict_from(runs["folder"] / f"{shard}.mur")
        np.testing.assert_allclose(in_pytorch, predictions[shard][0], rtol=0, atol=1e-5)
