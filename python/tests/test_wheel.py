import os
import site
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

from support import ROOT, TIMEOUT

SCRIPT = """
import shutil, sys, torch, murmuration

assert shutil.which("node") is None
assert murmuration.__file__.startswith(sys.prefix)
model = torch.nn.Linear(2, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
with murmuration.join(model, optimizer) as swarm:
    for _ in range(5):
        model(torch.ones(2)).square().sum().backward()
        optimizer.step()
assert "transformers" not in sys.modules
print(swarm.finish()["steps"])
"""


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT, **options).stdout


def test_the_wheel_trains_in_a_fresh_environment_without_node(tmp_path):
    run(sys.executable, "-m", "hatchling", "build", "--target", "wheel", "--directory", tmp_path, cwd=ROOT / "python")
    [wheel] = tmp_path.glob("murmuration_swarm-*-py3-none-any.whl")
    prefix = tmp_path / "venv"
    venv.create(prefix, symlinks=True)
    python = prefix / "bin" / "python"
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    run(sys.executable, "-m", "pip", "--python", python, "install", "--no-index", "--no-deps", wheel, env=environment)
    # Installing PyTorch again would take minutes.
    packages = Path(sysconfig.get_path("purelib", vars={"base": prefix}))
    (packages / "dependencies.pth").write_text("\n".join([*site.getsitepackages(), site.getusersitepackages()]))
    assert (packages / "murmuration" / "py.typed").exists()
    assert list((packages / "murmuration").glob("node_modules/**/node_datachannel.node"))
    assert run(python, "-c", SCRIPT, cwd=tmp_path, env={**environment, "PATH": str(python.parent)}) == "5\n"
