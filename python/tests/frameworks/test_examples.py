import gzip
import json
import os
import re
import runpy
import subprocess
import sys

import torch
from peft import PeftModel
from safetensors.torch import load_file
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import LlamaConfig, LlamaForCausalLM, PreTrainedTokenizerFast

from language_model import tiny_gpt2
from support import ROOT, TIMEOUT, assert_agree, faults_in, in_threads, in_two_processes, places

EXAMPLES = ROOT / "examples"


def test_every_example_has_a_test():
    assert all(f"test_{path.stem}" in globals() for path in EXAMPLES.glob("*.py"))


def run_on_bars(python, tmp_path, script, *arguments):
    """Runs two peers of an example on a stand-in for MNIST, and returns their output."""
    # The label of an image is the position of its bright bar.
    labels = torch.arange(100) % 10
    images = torch.zeros(100, 28, 28, dtype=torch.uint8)
    images[torch.arange(100), 2 * labels + 3] = 255
    for split in ("train", "t10k"):
        for name, header, values in (("images-idx3", 16, images), ("labels-idx1", 8, labels)):
            content = bytes(header) + bytes(values.flatten().tolist())
            (tmp_path / f"{split}-{name}-ubyte.gz").write_bytes(gzip.compress(content))
    return run_two_peers(python, tmp_path, script, "--data", tmp_path, *arguments)


def run_two_peers(python, tmp_path, script, *arguments):
    murmur = ["node", ROOT / "dist/bin/murmur.js", "exec", "--peers", "2", "--"]
    result = subprocess.run(
        [*murmur, python, EXAMPLES / script, *arguments],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT / "python/src")},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=TIMEOUT,
    )
    assert result.returncode == 0, result.stdout
    return result.stdout


def torchrun(python, ranks, *script, folder=None, **variables):
    launcher = [
        python,
        "-c",
        "from torch.distributed.run import main; main()",
        "--standalone",
        "--local-addr=127.0.0.1",
    ]
    env = {**os.environ, **variables, "PYTHONPATH": str(ROOT / "python/src"), "PYTHON_EXEC": python}
    command = [*launcher, f"--nproc-per-node={ranks}", *script]
    return subprocess.check_output(command, cwd=folder, env=env, text=True, timeout=TIMEOUT)


def test_mnist(python, tmp_path):
    output = run_on_bars(python, tmp_path, "mnist.py", "--steps", "100")
    assert len(re.findall(r"accuracy: 1\.0000", output)) == 2, output


def test_three_sites(python, tmp_path):
    output = run_on_bars(python, tmp_path, "three_sites.py", "--steps", "200")
    assert len(re.findall(r"accuracy on all digits: 1\.0000", output)) == 2, output


def test_compressed(python, tmp_path):
    output = run_on_bars(python, tmp_path, "compressed.py", "--steps", "600")
    assert len(re.findall(r"accuracy 1\.0000", output)) == 2, output
    assert (tmp_path / "runs/lenet.mur").stat().st_size < 20_000


def test_fsdp(python, tmp_path):
    (tmp_path / "text.txt").write_text("the quick brown fox " * 100)

    def run_site(ranks, place):
        variables = {f"MURMUR_{name.upper()}": str(value) for name, value in place.items() if name != "shard"}
        script = [EXAMPLES / "fsdp.py", "text.txt", "--width=16", "--steps=10", f"--out={ranks}.mur"]
        torchrun(python, ranks, *script, folder=tmp_path, **variables)

    in_threads(run_site, [2, 1], places(2))
    assert (tmp_path / "2.mur").read_bytes() == (tmp_path / "1.mur").read_bytes()


def save_tokenizer_and_text(tmp_path):
    words = ["the", "quick", "brown", "fox"]
    tokenizer = Tokenizer(models.WordLevel({word: index for index, word in enumerate(words)}, unk_token="the"))
    tokenizer.pre_tokenizer = pre_tokenizers.Whitespace()
    PreTrainedTokenizerFast(tokenizer_object=tokenizer).save_pretrained(tmp_path / "model")
    (tmp_path / "text.txt").write_text(" ".join(words * 300))


def test_mlx_lora(python, tmp_path):
    sizes = {"hidden_size": 16, "intermediate_size": 16, "num_attention_heads": 2, "num_hidden_layers": 1}
    LlamaForCausalLM(LlamaConfig(vocab_size=4, **sizes)).save_pretrained(tmp_path / "model")
    save_tokenizer_and_text(tmp_path)
    output = run_two_peers(
        python, tmp_path, "mlx_lora.py", "--model=model", "--text=text.txt", "--steps=5", "--output=out"
    )
    assert output.count("saved out") == 1
    assert json.loads(next(tmp_path.glob("runs/*/summary.json")).read_text())["backend"] == "mlx"
    assert load_file(tmp_path / "out/adapters.safetensors")["model.layers.0.mlp.up_proj.lora_b"].any()


def test_lora(tmp_path, monkeypatch):
    tiny_gpt2().save_pretrained(tmp_path / "model")
    save_tokenizer_and_text(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["lora.py", "--model=model", "--text=text.txt", "--steps=3", "--output=out"])
    runpy.run_path(str(EXAMPLES / "lora.py"))
    adapter = PeftModel.from_pretrained(tiny_gpt2(), tmp_path / "out")
    assert all(each.any() for name, each in adapter.named_parameters() if "lora_B" in name)


def run_accelerate_example(send, place, folder):
    os.chdir(folder)
    os.environ.update({f"MURMUR_{name.upper()}": str(value) for name, value in place.items()})
    send(runpy.run_path(str(EXAMPLES / "with_accelerate.py"))["swarm"].finish())


def test_with_accelerate(tmp_path):
    summaries = in_two_processes(run_accelerate_example, tmp_path)
    assert_agree(summaries)
    # The peers share the work of 400 steps each, and estimate the swarm's progress between syncs.
    assert 600 <= sum(summary["steps"] for summary in summaries) <= 1000
    assert [faults_in(summary) for summary in summaries] == [[], []]
    assert (tmp_path / "runs/accelerate/model.safetensors").exists()


def test_ddp(python):
    output = torchrun(python, 2, EXAMPLES / "ddp.py", "--epochs=1")
    assert float(re.search(r"validation loss (\S+)", output)[1]) < 1
