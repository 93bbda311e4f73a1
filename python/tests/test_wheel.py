import importlib.metadata
import json
import os
import re
import shutil
import site
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

import pytest

from support import ROOT, TIMEOUT

pytestmark = pytest.mark.registries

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
    swarm.log(loss=1)
assert "transformers" not in sys.modules
swarm.save(f"{swarm.shard}.mur")
swarm.log(accuracy=0.5)
"""


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT, **options).stdout


def assert_licensed(packages):
    [distribution] = importlib.metadata.distributions(path=[str(packages)])
    assert distribution.read_text("licenses/LICENSE") == (ROOT / "LICENSE").read_text()
    assert "murmuration.join" in distribution.metadata["Description"]
    notices = (packages / "murmuration/THIRD-PARTY-NOTICES.txt").read_text()
    assert all(f"\n{name} " in notices for name in ("libp2p", "ws", "zod", "node-datachannel"))
    declared = set(distribution.metadata["License-Expression"].split(" AND "))
    for expression in re.findall(r"^License: \(?(.*?)\)?\nSource", notices, re.MULTILINE):
        assert any(set(choice.split(" AND ")) <= declared for choice in expression.split(" OR ")), expression


def test_a_wheel_from_the_sdist_trains_in_a_fresh_environment_without_node(tmp_path):
    version = json.loads((ROOT / "package.json").read_text())["version"]
    # Building in the checkout would rewrite the bundles while other tests run them.
    shutil.copytree(ROOT / "python", tmp_path / "python", ignore=shutil.ignore_patterns(".*", "__pycache__"))
    for name in ("package.json", ".gitignore"):
        shutil.copy(ROOT / name, tmp_path)
    run(sys.executable, "-m", "hatchling", "build", "--target=sdist", "--directory", tmp_path, cwd=tmp_path / "python")
    prefix = tmp_path / "venv"
    venv.create(prefix, symlinks=True)
    python, murmur = prefix / "bin/python", prefix / "bin/murmur"
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    pip = (sys.executable, "-m", "pip")
    sdist = tmp_path / f"murmuration_swarm-{version}.tar.gz"
    offline = {**environment, "npm_config_prefer_offline": "true"}
    run(*pip, "wheel", "--no-index", "--no-deps", "--no-build-isolation", sdist, cwd=tmp_path, env=offline)
    [wheel] = tmp_path.glob(f"murmuration_swarm-{version}-py3-none-*.whl")
    assert not wheel.name.endswith("any.whl")
    run(*pip, "--python", python, "install", "--no-index", "--no-deps", wheel, env=environment)
    # Installing PyTorch again would take minutes.
    packages = Path(sysconfig.get_path("purelib", vars={"base": prefix}))
    (packages / "dependencies.pth").write_text("\n".join([*site.getsitepackages(), site.getusersitepackages()]))
    assert (packages / "murmuration/py.typed").exists()
    assert (packages / "murmuration/simd-avx2.node").exists()
    [addon] = (packages / "murmuration").glob("node_modules/**/node_datachannel.node")
    for minor in re.findall(rb"GLIBC_2\.(\d+)", addon.read_bytes()):
        assert int(minor) <= int(re.search(r"manylinux_2_(\d+)", wheel.name)[1])
    assert_licensed(packages)

    place = {"cwd": tmp_path, "env": {**environment, "PATH": str(python.parent)}}
    assert run(murmur, "--version", **place) == f"{version}\n"
    assert run(python, "-c", "import sys, murmuration.__main__; print('torch' in sys.modules)", **place) == "False\n"
    summary = json.loads(run(murmur, "exec", "--peers", "2", "--json", "--", "python", "-c", SCRIPT, **place))
    assert summary["fingerprintsEqual"]
    [report] = tmp_path.glob("runs/*/report.html")
    assert f"accuracy 0.5, {(tmp_path / '1.mur').stat().st_size} B" in report.read_text()
    assert "3 parameters" in run(murmur, "inspect", "1.mur", **place)
