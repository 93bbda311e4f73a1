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


def simulate(python, out):
    flags = ["--peers=2", "--uplink=1mbit", "--step=200ms", f"--out={out}", "--json"]
    command = [sys.executable, "-m", "murmuration", "exec", *flags, "--", python, "-c", SCRIPT]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src")}
    output = subprocess.run(command, env=environment, check=True, stdout=subprocess.PIPE, timeout=TIMEOUT).stdout
    return json.loads(output), next(out.glob("*/events.jsonl")).read_text()


def test_an_unseeded_script_repeats_exactly_on_virtual_time(python, tmp_path):
    summary, events = simulate(sys.executable, tmp_path / "first")
    assert summary["fingerprint"] is not None
    assert "same first step" not in events
    assert summary["peers"][0]["finalScores"]["trace"] > 10
    assert summary["trainingSeconds"] >= 40 * 0.2
    # Here, PyTorch has been imported first.
    assert simulate(python, tmp_path / "second") == (summary, events)


def test_the_seed_of_a_scenario_differs_by_shard_and_keeps_that_of_the_script():
    def draw(shard, seeding="", **ranks):
        script = f"import random, numpy; {seeding} import murmuration; print(random.random(), numpy.random.rand())"
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "python/src"), "MURMUR_SEED": "1", "MURMUR_SHARD": shard}
        return subprocess.check_output([sys.executable, "-c", script], env=environment | ranks, timeout=TIMEOUT)

    own = "random.seed(0); numpy.random.seed(0);"
    assert draw("0") == draw("0", "numpy.random.rand();") != draw("1")
    assert len({draw("0", LOCAL_RANK="0"), draw("0", LOCAL_RANK="1"), draw("0", NODE_RANK="1")}) == 3
    assert draw("0", own) == draw("1", own)


# The learning rate decays by epoch, and shard 0 may compress its replica.
EPOCHS_SCRIPT = """
import os, sys, murmuration, torch

torch.manual_seed(0)
points = torch.randn(512, 64)
targets = points @ torch.randn(64, 64) / 8
loader = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(points, targets), 32, shuffle=True)
model = torch.nn.Linear(64, 64)
optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, int(sys.argv[1]))
small = {"max_steps": 48} if "small" in sys.argv else {}
if small and os.environ["MURMUR_SHARD"] == "0":
    small["sparsity"] = 0.9
with murmuration.join(model, optimizer, loader=loader, **small) as swarm:
    for epoch in range(int(sys.argv[1])):
        for inputs, outputs in loader:
            optimizer.zero_grad()
            (model(inputs) - outputs).square().mean().backward()
            optimizer.step()
            swarm.log(loss=(model(points) - targets).square().mean())
        scheduler.step()
"""

GPU_SCRIPT = """
import os
del os.environ["MURMUR_SEED"]  # The simulated GPU has no generator.
import murmuration, simulated_gpu, torch

gpu = simulated_gpu.install()
model = torch.nn.ParameterList([torch.randn(64, 64).to("sim:0")])

class Shrink(torch.optim.Optimizer):
    def step(self):
        model[0].data.add_(model[0].data, alpha=-0.01)

optimizer = Shrink(model.parameters(), {})
with murmuration.join(model, optimizer):
    for _ in range(19):
        gpu.compute(0.1, model[0].device)
        optimizer.step()
"""


def result_of(python, folder, flags, script, *arguments):
    command = [sys.executable, "-m", "murmuration", *flags, "--json", "--", python, "-c", script, *arguments]
    paths = os.pathsep.join(str(ROOT / each) for each in ("python/src", "python/tests"))
    environment = {**os.environ, "PYTHONPATH": paths}
    ran = subprocess.run(command, cwd=folder, env=environment, check=False, stdout=subprocess.PIPE, timeout=TIMEOUT)
    return json.loads(ran.stdout)


COMPARE = ["compare", "--peers=2", "--steps=300ms", "--target=loss=0.5"]


def test_a_rate_that_decays_by_epoch_gets_no_verdict_without_lengths(python, tmp_path):
    result = result_of(python, tmp_path, COMPARE, EPOCHS_SCRIPT, "4")
    assert result["reasons"] == ["SCHEDULES_DIFFER"]
    assert "the learning rates of 2 peers and one machine follow different schedules" in result["verdict"]


def test_a_dense_peer_is_not_compared_with_a_compressed_machine(python, tmp_path):
    result = result_of(python, tmp_path, COMPARE, EPOCHS_SCRIPT, "6", "small")
    assert result["reasons"] == ["REPLICAS_DIFFER"]
    rows = [(row["replica"], row["reached"]) for row in result["rows"]]
    assert rows == [("sparsity 0.9", 0), ("sparsity 0.9", 0), (None, 1)]


def test_a_timed_step_includes_the_work_of_its_gpu(python, tmp_path):
    assert (
        result_of(python, tmp_path, ["exec", "--peers=1", "--uplink=20mbit"], GPU_SCRIPT)["simulation"]["step"]["ms"]
        >= 95
    )
