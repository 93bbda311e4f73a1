"""Scripts and rivals on the simulator's `torch.distributed` backend."""

import runpy
import sys
from pathlib import Path

import pytest
import torch

from murmuration.rivals import flatten, overwrite
from simulated import simulate
from support import events_in

SCRIPTS = Path(__file__).with_name("distributed_scripts")
GUIDE = Path(__file__).parents[2] / "docs/guides/rivals.md"
# One megabyte takes a second.
LINK = "--peers=2 --uplink=8mbit --latency=0ms --step=100ms"


def test_each_operation_is_timed_or_refused_by_name(tmp_path):
    summary, (printed,) = simulate(
        tmp_path, f"{LINK} --strategy=distributed", sys.executable, SCRIPTS / "operations.py"
    )
    names = ["recv without src", "monitored_barrier", "an operation on a sparse tensor", "Work.is_completed"]
    assert [each.partition("cannot time ")[2].partition(";")[0] for each in printed["refusals"]] == names
    assert printed["ports"] == []
    assert summary["peers"][0]["finalScores"] == {"chained": 0, "total": 4}
    assert [each["samples"] for each in summary["peers"]] == [1, 1]
    assert summary["trainingSeconds"] == pytest.approx(2.1, abs=0.01)
    logged = events_in(next(tmp_path.glob("*/events.jsonl")), "logged")
    before, after = (each["atMs"] for each in logged if each["index"] == 0)
    assert after - before == pytest.approx(2000, abs=10)


@pytest.fixture(scope="module")
def rivals(python, tmp_path_factory):
    """The first strategy is the example of the manual."""
    folder = tmp_path_factory.mktemp("rivals")
    (folder / "gossip.py").write_text(GUIDE.read_text().split("```python\n")[1].partition("```")[0])
    flags = f"{LINK} --strategy={folder}/gossip.py --set=parameters.local_steps=5"
    simulate(folder, flags, python, SCRIPTS / "rivals.py", folder / "results.pt")
    return {**torch.load(folder / "results.pt"), "events": next(folder.glob("*/events.jsonl"))}


@pytest.fixture(scope="module")
def script():
    return runpy.run_path(str(SCRIPTS / "rivals.py"))


def in_rounds(script, ends, rate, momentum):
    """DiLoCo's formula, in one process."""
    replicas = [script["start"]() for _ in range(2)]
    shared, velocity = flatten(replicas[0][0].parameters()), 0
    for step in range(script["STEPS"]):
        for shard, replica in enumerate(replicas):
            script["take_step"](*replica, step, shard)
        if step + 1 in ends:
            change = sum(flatten(model.parameters()) for model, _ in replicas) / 2 - shared
            velocity = momentum * velocity + change
            shared = shared + rate * (change + momentum * velocity)
            for model, _ in replicas:
                overwrite(list(model.parameters()), shared)
    return shared


def test_a_strategy_from_a_file_gets_its_parameters_and_is_charged_its_bytes(rivals, script):
    expected = in_rounds(script, (5, 10), 1, 0)
    torch.testing.assert_close(rivals["file"]["weights"], expected)
    started, finished = (events_in(rivals["events"], kind)[:2] for kind in ("started", "finished"))
    assert [each["report"]["bytesSent"] for each in finished] == [2 * expected.nbytes] * 2
    # Ten steps, two messages and an evaluation.
    assert finished[1]["atMs"] - started[0]["atMs"] == pytest.approx(1000 + 2 * expected.nbytes / 1000 + 50, abs=1)


def test_ddp_takes_the_steps_of_one_machine_with_both_batches(rivals, script):
    model, optimizer = script["start"]()
    for step in range(script["STEPS"]):
        script["take_step"](model, optimizer, step, 0, 1)
    torch.testing.assert_close(rivals["ddp"]["weights"], flatten(model.parameters()))
    assert rivals["ddp"]["pooled"] == pytest.approx(rivals["ddp"]["loss"])


def test_diloco_follows_its_formula_and_evaluates_the_shared_weights(rivals, script):
    torch.testing.assert_close(rivals["diloco"]["weights"], in_rounds(script, (4, 8, 10), 0.7, 0.9))
    model, _ = script["start"]()
    overwrite(list(model.parameters()), in_rounds(script, (4, 8), 0.7, 0.9))
    assert rivals["diloco"]["pooled"] == pytest.approx(script["loss_of"](model, 0, 1).item())


@pytest.mark.parametrize(
    ("name", "exact", "share"),
    [("ddp-16", "ddp", 0.99), ("diloco-4", "diloco", 0.95), ("powersgd", "ddp", 0.5), ("sparseloco", "ddp", 0.5)],
)
def test_a_compressing_rival_keeps_most_of_the_gain(rivals, script, name, exact, share):
    initial = script["loss_of"](script["start"]()[0], 0, 1).item()
    assert not torch.equal(rivals[name]["weights"], rivals[exact]["weights"])
    assert initial - rivals[name]["loss"] > share * (initial - rivals[exact]["loss"]) > 0


def test_a_schedule_for_the_unsplit_loader_is_fitted_or_reported_as_with_the_sidecar(rivals):
    assert rivals["cosine"] == (pytest.approx(0, abs=0.02), [])
    assert rivals["polynomial"] == (pytest.approx(9 / 17), ["SCHEDULE_UNFINISHED"])
    assert {each["code"] for each in events_in(rivals["events"], "warning")} == {"SCHEDULE_UNFINISHED"}


def test_what_a_rival_cannot_do_is_refused(rivals):
    assert "its parameters are: local_steps, outer_lr, momentum, bits" in rivals["misspelled"]["error"]
    assert "only adaptive has the option bits" in rivals["compressed"]["error"]
    assert "peer 0 evaluates while peer 1 takes another step" in rivals["unequal"]["error"]
