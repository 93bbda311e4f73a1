"""Trains two real peers with each of the loops in habits.py."""

import json
import sys
from pathlib import Path

import habits
import pytest

SCRIPT = Path(habits.__file__)
MURMUR = sys.executable, "-m", "murmuration"
EXEC = *MURMUR, "exec", "--peers=2", "--", sys.executable
TORCHRUN = sys.executable, "-m", "torch.distributed.run", "--standalone", "--nproc-per-node=2"
# These are true of a correct loop on a slow or busy machine.
ABOUT_SPEED = {"SLOWER_THAN_ONE_MACHINE", "SIDECAR_TOO_SLOW", "LINK_TOO_SLOW", "PEER_LATE", "SCORES_LEFT_OUT"}


def faults_of(peer):
    """Peers that repeat each other's work also get SLOWER_THAN_ONE_MACHINE, and that is a fault on any machine."""
    repeats = [message for message in peer["messages"] if "took the same first step" in message]
    return [code for code in peer["warnings"] if code not in ABOUT_SPEED] + repeats


@pytest.fixture
def train(run, fork_peers, tmp_path, record_property):
    """Returns what each peer has reported, after the checks that hold for all loops."""

    def train(habit, are_ranks=False):
        if habits.DEVICE == "cuda":
            run(*(TORCHRUN if are_ranks else EXEC), SCRIPT, habit.__name__)
        else:
            fork_peers(habit, are_ranks)
        peers = [json.loads((tmp_path / f"result-{shard}.json").read_text()) for shard in range(2)]
        record_property("peers", peers)
        assert peers[0]["fingerprint"] == peers[1]["fingerprint"]
        for peer in peers:
            assert (peer["complete"], faults_of(peer)) == (True, [])
            assert peer["loss"] < 0.75 * peer["chance"]
        return peers

    return train


@pytest.mark.parametrize("habit", habits.ON_ANY_DEVICE + habits.ONLY_ON_CUDA, ids=lambda habit: habit.__name__)
def test_peers_learn_and_end_with_equal_weights(habit, train):
    if habit in habits.ONLY_ON_CUDA and habits.DEVICE != "cuda":
        pytest.skip("needs CUDA")
    for package in habits.PACKAGES.get(habit, []):
        pytest.importorskip(package)
    first, second = train(habit)
    assert first["digest"] == second["digest"]


def test_the_ranks_of_a_ddp_job_end_with_equal_weights(train):
    first, second = train(habits.ddp, are_ranks=True)
    assert first["digest"] == second["digest"]


def test_a_compressed_replica_trains_beside_a_dense_one_and_loads_from_its_file(train):
    dense, compressed = train(habits.compressed)
    assert (dense["zeros"], compressed["zeros"] >= 0.5) == (0, True)
    # The embedding stays dense, and is a sixth of the small form.
    assert compressed["file_bytes"] < dense["file_bytes"] / 3
    assert [peer["loaded_loss"] for peer in (dense, compressed)] == [dense["loss"], compressed["loss"]]


def test_the_doctor_finds_nothing_wrong_with_the_device(run, record_property):
    findings = json.loads(run(*MURMUR, "doctor", "--device", habits.DEVICE, "--json"))["findings"]
    record_property("findings", [each["found"] for each in findings])
    checks = ["software", "device", "copies", "training", "slowdown"]
    assert {each["check"]: each["state"] for each in findings} == dict.fromkeys(checks, "good")
