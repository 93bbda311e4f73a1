"""The trainers of TRL, which bring their own samplers."""

import datasets
import pytest
from tokenizers import Tokenizer, models, pre_tokenizers
from transformers import PreTrainedTokenizerFast
from trl import GRPOConfig, GRPOTrainer, SFTConfig, SFTTrainer

from language_model import tiny_gpt2
from murmuration.transformers import SwarmCallback
from support import assert_agree, in_two_processes

WORDS = ["end", *(f"p{index}" for index in range(63))]
SETTINGS = {
    "use_cpu": True,
    "bf16": False,
    "gradient_checkpointing": False,
    "save_strategy": "no",
    "logging_strategy": "no",
    "disable_tqdm": True,
    "learning_rate": 0.01,
}


def tokenizer():
    core = Tokenizer(models.WordLevel({word: index for index, word in enumerate(WORDS)}, unk_token="end"))
    core.pre_tokenizer = pre_tokenizers.Whitespace()
    return PreTrainedTokenizerFast(tokenizer_object=core, pad_token="end", eos_token="end")


def weights_of(model):
    return [each.tolist() for each in model.parameters()]


def run_grpo(send, place, folder, is_stream):
    groups = []

    def reward(prompts, completions, **_):
        groups.extend(set(prompts[start : start + 4]) for start in range(0, len(prompts), 4))
        return [float(len(each)) for each in completions]

    batches = {"per_device_train_batch_size": 4, "gradient_accumulation_steps": 2, "num_iterations": 2}
    args = GRPOConfig(folder, max_steps=6, num_generations=4, max_completion_length=2, **batches, **SETTINGS)
    data = datasets.Dataset.from_dict({"prompt": WORDS[1:]})
    model, callback = tiny_gpt2(), SwarmCallback(**place, split=is_stream or None)
    data = data.to_iterable_dataset() if is_stream else data
    GRPOTrainer(model, reward, args, data, processing_class=tokenizer(), callbacks=[callback]).train()
    send((callback.summary, weights_of(model), groups))


@pytest.mark.parametrize("is_stream", [False, True])
def test_grpo_keeps_its_groups_and_peers_get_different_prompts(is_stream, tmp_path):
    summaries, weights, groups = zip(*in_two_processes(run_grpo, tmp_path, is_stream), strict=True)
    assert_agree(summaries)
    assert weights[0] == weights[1] != weights_of(tiny_gpt2())
    assert [len(group) for group in groups[0] + groups[1]] == [1] * 12
    assert len(set.union(*groups[0], *groups[1])) == 12


def run_sft(send, place, folder):
    seen = []
    model, callback = tiny_gpt2(), SwarmCallback(**place)
    model.transformer.wte.register_forward_pre_hook(lambda _, inputs: seen.extend(inputs[0][:, 0].tolist()))
    args = SFTConfig(folder, max_steps=4, per_device_train_batch_size=4, **SETTINGS)
    data = datasets.Dataset.from_dict({"text": [f"{word} {word} " for word in WORDS[1:]]})
    SFTTrainer(model, args, train_dataset=data, processing_class=tokenizer(), callbacks=[callback]).train()
    send((callback.summary, weights_of(model), seen))


def test_sft_peers_get_different_texts(tmp_path):
    summaries, weights, seen = zip(*in_two_processes(run_sft, tmp_path), strict=True)
    assert_agree(summaries)
    assert weights[0] == weights[1] != weights_of(tiny_gpt2())
    assert len({*seen[0], *seen[1]}) == 32
