"""The offline installer, on a host like a GPU image: Python 3.12, an older PyTorch, no Node and no network."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from support import ROOT

pytestmark = pytest.mark.root

# .ci/install-packages puts it there.
OLDEST_PYTHON = Path("/opt/murmuration-python/bin/python3.12")
PACKAGES = ["torch==2.11.*", "numpy==1.26.*"]
SOFTWARE_GPU = "VK_ICD_FILENAMES=/usr/lib/chromium/vk_swiftshader_icd.json"
VERSION = json.loads((ROOT / "package.json").read_text())["version"]

IMPORT_ALL = """
import compileall, importlib, pkgutil, re, sys, murmuration

assert sys.version_info[:2] == (3, 12)
assert compileall.compile_dir(murmuration.__path__[0], quiet=1)
for module in pkgutil.walk_packages(murmuration.__path__, "murmuration."):
    try:
        importlib.import_module(module.name)
    except ImportError as error:
        # Only PyTorch is installed.
        if not re.search("jax|keras|lightning|mlx|transformers|ultralytics", str(error)):
            raise
print(murmuration.__version__)
"""


@pytest.fixture(scope="module")
def installer(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release")
    subprocess.run([sys.executable, ROOT / "python/offline/build.py", "--out", folder], check=True)
    (file,) = folder.iterdir()
    return file


@pytest.fixture(scope="module")
def on_host(tmp_path_factory, installer):
    """Runs a shell script in a folder that has the installer, in a network namespace without a route."""
    if not OLDEST_PYTHON.exists():
        pytest.skip("needs the packages of .ci/install-packages")
    folder = tmp_path_factory.mktemp("a host")
    uv, python = (sys.executable, "-m", "uv", "--quiet"), folder / "venv/bin/python"
    subprocess.run([*uv, "venv", "--python", OLDEST_PYTHON, folder / "venv"], check=True)
    subprocess.run([*uv, "pip", "install", "--python", python, *PACKAGES], check=True)
    for tool in "sh", "ip", "dirname", "readlink":
        (python.parent / tool).symlink_to(shutil.which(tool))
    shutil.copy(installer, folder / "murmuration.pyz")
    environment = {"PATH": str(python.parent), "HOME": str(folder)}

    def run(script, *arguments):
        command = [shutil.which("unshare"), "--net", "sh", "-ec", f"ip link set lo up; {script}", "sh", *arguments]
        result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=900)
        print(result.stdout, result.stderr)
        return result

    yield run
    shutil.rmtree(folder)


def activated(script):
    return f"python murmuration.pyz --into murmur >&2; . murmur/activate; {script}"


def test_the_file_has_at_most_48_mib(installer):
    assert installer.stat().st_size <= 48 * 2**20


def test_every_module_imports_on_the_oldest_python(on_host):
    assert on_host(activated('python -c "$1"'), IMPORT_ALL).stdout == f"{VERSION}\n"


def test_two_pytorch_peers_train_to_one_model(on_host):
    script = (
        "! command -v node; murmur exec --peers 2 --json -- python murmur/package/python/gpu/suite/habits.py float32"
    )
    assert json.loads(on_host(activated(script)).stdout)["fingerprintsEqual"]


def test_a_scenario_in_typescript_trains(on_host):
    options = "--peers 2 --set target.value=0.5 --set control=null --json"
    summary = json.loads(on_host(activated(f"murmur run murmur/package/scenarios/quickstart.ts {options}")).stdout)
    assert summary["fingerprintsEqual"]


def test_the_suite_runs_and_says_that_it_had_no_gpu(on_host):
    result = on_host(f"{SOFTWARE_GPU} python murmuration.pyz --into murmur --test -k contract")
    assert result.returncode == 0
    assert "ran on the CPU with smaller models, not on a GPU" in result.stdout
    assert "a software driver and not a GPU" in result.stdout


def test_the_benchmark_runs_and_says_that_it_had_no_gpu(on_host):
    result = on_host("python murmuration.pyz --into murmur --benchmark --only 9M-compressed speed-up")
    assert result.returncode == 0
    assert all(each in result.stdout for each in ("not on a GPU", "steps per pass", "speed-up"))


def test_webgpu_needs_no_setup(on_host):
    result = on_host(activated(f"{SOFTWARE_GPU} murmur setup webgpu"))
    assert result.stdout.startswith("webgpu works")


def install(installer, folder):
    return subprocess.Popen([sys.executable, installer, "--into", folder], stderr=subprocess.PIPE, text=True)


def version_in(folder):
    return subprocess.check_output(["sh", "-c", '. "$0" && murmur --version', folder / "activate"], text=True).strip()


def test_nodes_install_at_once_through_a_link_and_later_ones_write_nothing(installer, tmp_path):
    (tmp_path / "scratch").mkdir()
    (link := tmp_path / "link").symlink_to("scratch")
    assert [each.wait() for each in [install(installer, link) for _ in range(3)]] == [0] * 3
    written = {each: each.stat().st_mtime_ns for each in link.iterdir()}
    assert install(installer, link).wait() == 0
    assert {each: each.stat().st_mtime_ns for each in link.iterdir()} == written
    assert (version_in(link), sorted(os.listdir(tmp_path))) == (VERSION, ["link", "scratch"])


def test_a_damaged_copy_is_named_and_a_sound_one_completes_its_folder(installer, tmp_path):
    content = bytearray(installer.read_bytes())
    content[2**20] ^= 1
    (damaged := tmp_path / "damaged.pyz").write_bytes(content)
    assert "is damaged" in install(damaged, tmp_path / "murmur").communicate()[1]
    assert not (tmp_path / "murmur/activate").exists()
    assert install(installer, tmp_path / "murmur").wait() == 0
    assert version_in(tmp_path / "murmur") == VERSION


def test_a_folder_with_other_files_stays_as_it_is(installer, tmp_path):
    (tmp_path / "notes.txt").touch()
    assert "choose another folder with --into" in install(installer, tmp_path).communicate()[1]
    assert os.listdir(tmp_path) == ["notes.txt"]
