import json
import os
import subprocess
import sys

from support import ROOT, TIMEOUT

# It has no seed of its own, and imports PyTorch last.
SCRIPT = """
import os, time, murmuration, torch

model = torch.nn.Linear(512, 512)
optimizer = torch.optim.Adam(model.parameters(), lr=3e-3)
with murmuration.join(model, optimizer, max_steps=40) as swarm:
    while not swarm.done:
        inputs = torch.randn(16, 512)
        loss = (model(inputs) - inputs).square().mean()
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        swarm.log(loss=loss)
        time.sleep(os.urandom(1)[0] / 30_000)
    swarm.evaluate(lambda: {"error": model.weight.trace()})
swarm.log(trace=model.weight.trace())
"""


def simulate(out):
    flags = ["--peers=2", "--uplink=1mbit", "--step=200ms", f"--out={out}", "--json"]
    command = [sys.executable, "-m", "murmuration", "exec", *flags, "--", sys.executable, "-c", SCRIPT]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}
    output = subprocess.run(command, env=environment, check=True, stdout=subprocess.PIPE, timeout=TIMEOUT).stdout
    return json.loads(output), next(out.glob("*/events.jsonl")).read_text()


def test_an_unseeded_script_repeats_exactly_on_virtual_time(tmp_path):
    summary, events = simulate(tmp_path / "first")
    assert summary["fingerprint"] is not None
    assert "SAME_BATCHES" not in summary["warnings"]
    assert summary["peers"][0]["finalScores"]["trace"] > 10
    assert summary["trainingSeconds"] >= 40 * 0.2
    assert simulate(tmp_path / "second") == (summary, events)


def test_the_seed_of_a_scenario_differs_by_shard_and_keeps_that_of_the_script():
    def draw(shard, seeding=""):
        script = f"import random, numpy; {seeding} import murmuration; print(random.random(), numpy.random.rand())"
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src"), "MURMUR_SEED": "1", "MURMUR_SHARD": shard}
        return subprocess.check_output([sys.executable, "-c", script], env=environment, timeout=TIMEOUT)

    own = "random.seed(0); numpy.random.seed(0);"
    assert draw("0") == draw("0", "numpy.random.rand();") != draw("1")
    assert draw("0", own) == draw("1", own)
