"""The parts of the speed-up benchmark on which its figures depend, and the plain implementation of the exchange."""

import json
from argparse import Namespace
from pathlib import Path

import pytest

BENCHMARK = Path(__file__).parents[2] / "benchmarks/slow_link"


@pytest.fixture
def speed_up(monkeypatch):
    monkeypatch.syspath_prepend(BENCHMARK)
    monkeypatch.setenv("PYTHONPATH", str(BENCHMARK.parents[1] / "src"))
    import speed_up

    return speed_up


def test_a_speed_up_is_interpolated_between_the_lengths_of_one_machine(speed_up):
    losses = [5, 4, 3, 2.5, 2.25]
    assert [speed_up.speed_up(loss, losses) for loss in (6, 3, 2.75, 2)] == pytest.approx([0.125, 1, 2**0.5, 8])


def test_the_references_are_cached_and_ddp_gains_at_least_two(speed_up, monkeypatch):
    monkeypatch.delattr(speed_up.Benchmark, "_train")
    benchmark = speed_up.Benchmark(*[Path()] * 4)
    for workload in speed_up.WORKLOADS:
        losses, ddp = benchmark.references(workload)
        assert losses == sorted(losses, reverse=True), workload
        assert speed_up.speed_up(ddp["loss"], losses) >= 2, workload


def test_the_swarm_has_a_learning_rate_that_is_best_for_one_machine(speed_up, monkeypatch):
    monkeypatch.delattr(speed_up.Benchmark, "_train")
    benchmark = speed_up.Benchmark(*[Path()] * 4)
    for workload, (steps, rate) in speed_up.WORKLOADS.items():
        rates = [rate]
        for length in speed_up.LENGTHS:
            run = speed_up.Run(workload, "one machine", round(length * steps), rates[-1], peers=1)
            rates.append(benchmark.tuned(run)["rate"])
        assert speed_up.SWARM_RATES[workload] in rates[-3:], workload


def test_a_simulated_swarm_learns_within_its_budget_and_repeats_exactly(speed_up, tmp_path):
    run = speed_up.Run("recommender", "swarm", steps=400, rate=0.04, peers=2, bits=0.1)
    first, second = (speed_up.Benchmark(Path(), Path(), Path(), tmp_path / name).result(run) for name in "ab")
    untrained = speed_up.Worker(speed_up.load("recommender", Path(), 1), run.rate, run.steps, run.seed)
    assert first == second == json.loads((tmp_path / "a").read_text())["result"]
    assert first["complete"]
    assert first["loss"] < untrained.validation_loss() - 0.05
    assert 0.05 < first["bits"] < 0.1


def test_the_plain_rule_of_the_manual_learns(speed_up, capsys):
    import plain_rule

    options = Namespace(workload="recommender", data=Path(), bits=0.1, rate=0.04, steps=200, seed=1)
    untrained = speed_up.Worker(speed_up.load("recommender", Path(), 1), options.rate, options.steps, options.seed)
    plain_rule.main(options)
    assert json.loads(capsys.readouterr().out)["loss"] < untrained.validation_loss() - 0.05
