"""The callback for the Hugging Face Trainer."""

import collections
import contextlib
import json
import os
import sys
import time
import types
from pathlib import Path

import psutil
import pytest
import torch
from peft import LoraConfig, PeftModel, get_peft_model
from safetensors.torch import load_file
from transformers import EarlyStoppingCallback, Trainer, TrainerCallback, TrainingArguments, default_data_collator

import murmuration
from batch_norm_task import assert_within_spread, classifier, samples
from language_model import tiny_gpt2
from murmuration.transformers import SwarmCallback
from support import (
    FORK,
    assert_agree,
    assert_same_bits,
    events_in,
    free_port,
    in_process,
    in_two_processes,
    places,
    sgd,
    state_of,
)

# Each sample repeats its own index.
DATASET = [{"input_ids": [index] * 8, "labels": [index] * 8} for index in range(64)]


def trainer_of(model, folder, callback, seen=None, **settings):
    def collate(batch):
        if seen is not None:
            seen.extend(sample["input_ids"][0] for sample in batch)
        return default_data_collator(batch)

    defaults = {"max_steps": 6, "per_device_train_batch_size": 2, "learning_rate": 0.01, "save_strategy": "no"}
    args = TrainingArguments(folder, use_cpu=True, disable_tqdm=True, logging_steps=1, **{**defaults, **settings})
    return Trainer(model, args, collate, DATASET, DATASET[:2], callbacks=[callback] if callback else [])


def fine_tune(send, folder, seed, options):
    base = tiny_gpt2()
    torch.manual_seed(seed)
    model = get_peft_model(base, LoraConfig(task_type="CAUSAL_LM", r=2, fan_in_fan_out=True))
    callback = SwarmCallback(**options, events=folder.with_suffix(".jsonl"))
    seen = []
    trainer = trainer_of(model, folder, callback, seen, gradient_accumulation_steps=2)
    trainer.train()
    trainer.save_model()
    # The loader reads one batch ahead.
    send((callback.summary, seen[:24]))


def test_peers_see_different_data_and_save_the_same_adapter(tmp_path):
    folders = [tmp_path / "first", tmp_path / "second"]
    first, second = places(2)
    results = []
    with in_process(fine_tune, folders[1], 1, second, context=FORK) as (_, receive):
        fine_tune(results.append, folders[0], 0, first)
        results.append(receive())
    summaries, seen = zip(*results, strict=True)
    assert_agree(summaries)
    assert [summary["steps"] for summary in summaries] == [6, 6]
    assert len({*seen[0], *seen[1]}) == 48
    assert len({(folder / "adapter_model.safetensors").read_bytes() for folder in folders}) == 1
    adapter = PeftModel.from_pretrained(tiny_gpt2(), folders[1])
    assert all(each.any() for name, each in adapter.named_parameters() if "lora_B" in name)
    logged = events_in(tmp_path / "second.jsonl", "logged")
    assert [event["step"] for event in logged if "loss" in event["values"]] == [1, 2, 3, 4, 5, 6]


def share_steps(send, place, folder):
    class Pause(TrainerCallback):
        def on_step_begin(self, *_, **__):
            time.sleep(0.3 if "join" in place else 0)

    callback = SwarmCallback(max_steps="auto", **place)
    trainer = trainer_of(tiny_gpt2(), folder, callback, max_steps=-1, num_train_epochs=1)
    trainer.add_callback(Pause())
    trainer.train()
    send((callback.summary, trainer.lr_scheduler.last_epoch))


def test_a_fast_trainer_passes_its_last_epoch_to_share_the_steps(tmp_path):
    (fast, slow), scheduled = zip(*in_two_processes(share_steps, tmp_path), strict=True)
    assert_agree([fast, slow])
    assert slow["steps"] < 32 < fast["steps"]
    assert fast["steps"] + slow["steps"] == pytest.approx(64, rel=0.25)
    assert max(scheduled) == 32


def train_rank(send, rank, folder, port, options):
    launcher = {"RANK": rank, "LOCAL_RANK": rank, "WORLD_SIZE": 2, "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port}
    os.environ.update({name: str(value) for name, value in launcher.items()})
    callback = SwarmCallback(**options)
    seen = []
    trainer_of(tiny_gpt2(), folder, callback, seen, ddp_backend="gloo").train()
    send((callback.summary, seen[:12]))


def test_a_distributed_trainer_is_one_peer_and_shares_its_shard_between_ranks(tmp_path):
    alone, group = places(2)
    port = free_port()
    with (
        in_process(train_rank, 0, tmp_path, port, group, context=FORK) as (_, first),
        in_process(train_rank, 1, tmp_path, port, group, context=FORK) as (_, second),
    ):
        callback = SwarmCallback(**alone)
        seen = []
        trainer_of(tiny_gpt2(), tmp_path, callback, seen).train()
        summaries, seen_by_ranks = zip(first(), second(), strict=True)
    assert_agree([callback.summary, *summaries])
    assert len({*seen[:12], *seen_by_ranks[0], *seen_by_ranks[1]}) == 36


def test_one_peer_matches_the_plain_trainer_and_evaluates_before_and_after(tmp_path):
    plain, joined = tiny_gpt2(), tiny_gpt2()
    for model, callback in ((plain, None), (joined, SwarmCallback())):
        trainer = trainer_of(model, tmp_path, callback, optim="sgd", max_steps=4)
        before = trainer.evaluate()["eval_loss"]
        trainer.train()
        assert trainer.evaluate()["eval_loss"] != before
    torch.testing.assert_close(joined.state_dict(), plain.state_dict(), rtol=0, atol=1e-4)


def test_a_restarted_peer_follows_the_swarms_step(tmp_path):
    model = tiny_gpt2()
    optimizer = sgd(model)
    with murmuration.join(model, optimizer, state=tmp_path / "state"):
        for _ in range(4):
            optimizer.step()
    all_samples, seen = [], []
    plain = trainer_of(tiny_gpt2(), tmp_path, None, all_samples)
    plain.train()
    callback = SwarmCallback(state=tmp_path / "state")
    trainer = trainer_of(tiny_gpt2(), tmp_path, callback, seen)
    trainer.train()
    assert (callback.summary["steps"], callback.swarm.steps) == (2, 6)
    assert seen[:4] == all_samples[8:12]
    for actual, expected in zip(trainer.state.log_history[:2], plain.state.log_history[4:6], strict=True):
        assert actual["learning_rate"] == pytest.approx(expected["learning_rate"])
        assert actual["loss"] == pytest.approx(expected["loss"], rel=0.3)


def test_resuming_from_a_checkpoint_publishes_no_jump(tmp_path):
    trainer_of(tiny_gpt2(seed=1), tmp_path, None, max_steps=2, learning_rate=0, save_strategy="steps").train()
    model = tiny_gpt2()
    swarm_weights = state_of(model)
    optimizer = sgd(model)
    with murmuration.join(model, optimizer, state=tmp_path / "state"):
        for _ in range(2):
            optimizer.step()
    callback = SwarmCallback(state=tmp_path / "state")
    trainer_of(model, tmp_path, callback, learning_rate=0).train(resume_from_checkpoint=True)
    assert callback.summary["steps"] == 4
    assert_same_bits(model.state_dict(), swarm_weights)


class Classifier(torch.nn.Module):
    def __init__(self, seed):
        super().__init__()
        self.net = classifier(seed)

    def forward(self, inputs, labels):
        return {"loss": torch.nn.functional.cross_entropy(self.net(inputs), labels)}


class Preemption(TrainerCallback):
    """Records the learning rate after each step of the swarm, and ends the process at one of them."""

    def __init__(self, callback, rates, step):
        self.callback, self.rates, self.step = callback, rates, step

    def on_step_begin(self, args, state, control, optimizer, **_):
        steps = state.global_step if self.callback is None else self.callback.swarm.steps
        self.rates[steps] = optimizer.param_groups[0]["lr"]
        if steps == self.step:
            sys.exit()


def test_a_trainer_that_is_preempted_three_times_ends_like_an_uninterrupted_one(tmp_path):
    data = [{"inputs": inputs, "labels": label} for inputs, label in zip(*samples(640, 0), strict=True)]

    def trainer_with(seed, callback, rates, preempt_at=None):
        settings = {"per_device_train_batch_size": 16, "learning_rate": 0.01, "save_strategy": "no", "seed": seed}
        args = TrainingArguments(tmp_path, use_cpu=True, disable_tqdm=True, num_train_epochs=4, **settings)
        callbacks = [Preemption(callback, rates, preempt_at), *([callback] if callback else [])]
        return Trainer(Classifier(seed), args, train_dataset=data, callbacks=callbacks)

    expected, rates = {}, {}
    plain = [trainer_with(seed, None, expected) for seed in range(4)]
    for each in plain:
        each.train()
    for step in (45, 90, 150):
        with pytest.raises(SystemExit):
            trainer_with(0, SwarmCallback(state=tmp_path / "state"), rates, step).train()
    callback = SwarmCallback(state=tmp_path / "state")
    trainer = trainer_with(0, callback, rates)
    trainer.train()
    assert callback.swarm.steps == 160
    assert rates == pytest.approx(expected)
    assert all(each["step"] >= 160 for each in trainer.optimizer.state.values())
    assert_within_spread(trainer.model.net, [each.model.net for each in plain])
    with pytest.raises(murmuration.MurmurationError, match="finished at step 160"):
        trainer_with(0, SwarmCallback(state=tmp_path / "state"), rates).train()


def test_fsdp1_around_the_whole_model_is_refused(tmp_path):
    class FullyShardedDataParallel(torch.nn.Module):
        """The real class needs an accelerator."""

    class Wrap(TrainerCallback):
        def on_train_begin(self, *_, **__):
            trainer.model_wrapped = FullyShardedDataParallel()

    trainer = trainer_of(tiny_gpt2(), tmp_path, Wrap())
    trainer.add_callback(SwarmCallback())
    with pytest.raises(murmuration.MurmurationError, match="FSDP1 is not supported"):
        trainer.train()


def test_a_misspelled_option_is_reported_at_once():
    with pytest.raises(TypeError, match="'peer'"):
        SwarmCallback(peer=4)


def train_with_checkpoints(send, place, folder, settings):
    model, callback = tiny_gpt2(), SwarmCallback(**place)
    trainer = trainer_of(model, folder, callback, save_total_limit=1, **settings)
    if "metric_for_best_model" in settings and "join" not in place:
        trainer.add_callback(EarlyStoppingCallback(early_stopping_threshold=100))
    trainer.train()
    own = max(Path(trainer.args.output_dir).glob("checkpoint-*"), key=lambda path: int(path.name[11:]))
    shared = max(folder.glob("checkpoint-*"), key=lambda path: int(path.name[11:]))
    for checkpoint in (own, shared):
        saved = load_file(checkpoint / "model.safetensors")
        assert_same_bits(saved, {name: model.state_dict()[name] for name in saved})
    send((callback.summary, trainer.args.output_dir))


EARLY_STOPPING = {"max_steps": 10**6, "eval_strategy": "steps", "eval_steps": 3, "metric_for_best_model": "loss"}


@pytest.mark.parametrize(
    "settings",
    [
        {"save_strategy": "steps", "save_steps": 1},
        {"save_strategy": "epoch"},
        {"save_strategy": "steps", "save_steps": 10**6, **EARLY_STOPPING},
    ],
    ids=["steps", "epoch", "early stopping"],
)
def test_peers_in_one_folder_keep_their_checkpoints_and_the_last_holds_the_final_model(settings, tmp_path):
    summaries, folders = zip(*in_two_processes(train_with_checkpoints, tmp_path, settings), strict=True)
    assert_agree(summaries)
    assert summaries[0]["steps"] == 6
    assert len(set(folders)) == 2
    assert str(tmp_path) in folders


def test_an_optimizer_that_updates_in_the_backward_pass(tmp_path):
    """LOMO does this, and the Trainer's call of its `step` does nothing."""

    class InBackward(torch.optim.Optimizer):
        def __init__(self, parameters):
            super().__init__(parameters, {"lr": 0.1})
            for parameter in self.param_groups[0]["params"]:
                parameter.register_post_accumulate_grad_hook(self.update)

        def update(self, parameter):
            parameter.data -= 0.1 * parameter.grad

        def step(self, closure=None):
            pass

    plain, joined, callback = tiny_gpt2(), tiny_gpt2(), SwarmCallback()
    for model in (plain, joined):
        trainer = trainer_of(model, tmp_path, callback if model is joined else None)
        trainer.optimizer = InBackward(model.parameters())
        # Without its hooks, as if it had not been called.
        trainer.optimizer.step = types.MethodType(lambda *_: None, trainer.optimizer)
        trainer.train()
    assert callback.summary["steps"] == 6
    torch.testing.assert_close(joined.state_dict(), plain.state_dict(), rtol=0, atol=1e-3)


@pytest.mark.parametrize("event", ["on_train_begin", "on_step_end"])
def test_an_interrupted_trainer_leaves(tmp_path, event):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    callback = SwarmCallback()
    trainer = trainer_of(tiny_gpt2(), tmp_path, callback)
    trainer.add_callback(type("Interrupt", (TrainerCallback,), {event: interrupt})())
    with pytest.raises(KeyboardInterrupt):
        trainer.train()
    assert not psutil.pid_exists(callback.swarm._syncs.peer.sidecar.pid)
    assert callback.swarm._departure.reason == "of KeyboardInterrupt"
    assert not {"_run_epoch", "_finalize_training"} & vars(trainer).keys()


def test_a_trainer_stays_whatever_other_threads_see_of_its_stack(tmp_path, monkeypatch):
    """While a generator yields, its frame has no caller, so a thread that walks the stack may not find the Trainer."""

    class Pause(TrainerCallback):
        def on_step_end(self, *_, **__):
            time.sleep(0.2)

    monkeypatch.setattr(sys, "_current_frames", dict)
    callback = SwarmCallback()
    trainer = trainer_of(tiny_gpt2(), tmp_path, callback)
    trainer.add_callback(Pause())
    trainer.train()
    assert (callback.summary["complete"], callback.summary["steps"]) == (True, 6)


def test_a_shared_schedule_evaluates_the_final_model_and_keeps_the_trainers_limit(tmp_path):
    class Limits(TrainerCallback):
        seen = ()

        def on_step_end(self, args, state, *_, **__):
            self.seen = {*self.seen, state.max_steps}

    settings = {"max_steps": 5, "eval_strategy": "steps", "eval_steps": 2}
    trainer = trainer_of(tiny_gpt2(), tmp_path, SwarmCallback(max_steps="auto"), **settings)
    trainer.add_callback(limits := Limits())
    trainer.train()
    evaluations = {each["step"]: each["eval_loss"] for each in trainer.state.log_history if "eval_loss" in each}
    assert list(evaluations) == [2, 4, 5]
    assert evaluations[5] == trainer.evaluate()["eval_loss"]
    assert limits.seen == {5}


@pytest.mark.parametrize("scheduler", ["linear", "reduce_lr_on_plateau"])
def test_a_fast_peer_resumes_past_its_last_epoch(scheduler, tmp_path):
    settings = {"max_steps": -1, "num_train_epochs": 1, "per_device_train_batch_size": 8}
    settings |= {"lr_scheduler_type": scheduler, "eval_strategy": "epoch", "save_strategy": "steps", "save_steps": 3}
    trainer_of(tiny_gpt2(), tmp_path, SwarmCallback(max_steps="auto"), **settings).train()
    # At step 3 of 8, a fast peer of a larger swarm would have taken more steps than its one epoch has.
    file = tmp_path / "checkpoint-3" / "trainer_state.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"global_step": 19}))
    callback = SwarmCallback(max_steps="auto")
    trainer_of(tiny_gpt2(), tmp_path, callback, **settings).train(str(file.parent))
    assert (callback.summary["steps"], callback.swarm.progress) == (5, 8)


def train_for_best(send, place, folder, scores):
    model, callback, states = tiny_gpt2(), SwarmCallback(**place), []
    settings = {"eval_strategy": "steps", "eval_steps": 2, "save_strategy": "steps", "save_steps": 2}
    trainer = trainer_of(
        model, folder, callback, load_best_model_at_end=True, metric_for_best_model="score", **settings
    )

    # Each peer trains one entry of this bias, and only after its second checkpoint.
    marks = model.transformer.ln_f.bias
    marks.register_hook(lambda _: torch.eye(len(marks))[place.get("shard", 0)] * (len(states) == 2))

    def state():
        return [*marks.tolist(), *model.lm_head.weight.flatten().tolist()]

    def score(_):
        states.append(state())
        return {"score": scores[place.get("shard", 0)][len(states) - 1]}

    trainer.compute_metrics = score
    trainer.train()
    saved = load_file(Path(trainer.state.best_model_checkpoint) / "model.safetensors")
    is_replaced = all(torch.equal(saved[name], model.state_dict()[name]) for name in saved)
    assert is_replaced == ("BEST_CHECKPOINT_DIFFERS" not in callback.summary["warnings"])
    send((callback.summary, trainer.state.best_metric, state(), states[:3]))


@pytest.mark.parametrize(
    ("scores", "best"),
    # The fourth score is that of the final model.
    [
        ([[1, 5, 2, 7], [7, 3, 4, 7]], (1, 0)),
        ([[1, 7, 2, 7], [1, 2, 4, 3]], (0, 1)),
        ([[1, 5, 2, 7], [1, 2, 7, 7]], None),
    ],
    ids=["an earlier one of each peer", "an earlier one that is worse on the other's data", "a last one"],
)
def test_all_peers_end_with_the_best_checkpoint_of_any(scores, best, tmp_path):
    summaries, metrics, finals, states = zip(*in_two_processes(train_for_best, tmp_path, scores), strict=True)
    assert_agree(summaries)
    assert metrics == tuple(map(max, scores))
    for summary, own in zip(summaries, scores):
        assert ("BEST_CHECKPOINT_DIFFERS" in summary["warnings"]) == (own[-1] < max(own))
    assert finals[0] == finals[1]
    if best is None:
        # The final model holds the last steps of both peers, whole or averaged.
        assert all(0.45 < finals[0][shard] / states[shard][-1][shard] < 1.05 for shard in range(2))
    else:
        assert finals[0] == states[best[0]][best[1]]


class Samples(torch.utils.data.IterableDataset):
    def __iter__(self):
        return iter(DATASET * 4)


class Recording(TrainerCallback):
    """Records the samples and the learning rate of each step, and ends the process's part at `last_step`."""

    def __init__(self, model, swarm_callback, last_step=None):
        self.seen, self.rates = [], []
        self._swarm_callback, self._last_step = swarm_callback, last_step
        model.register_forward_pre_hook(self._record, with_kwargs=True)

    def _record(self, _, __, batch):
        self.seen.extend(batch["input_ids"][:, 0].tolist())

    def on_step_begin(self, args, state, control, optimizer, **_):
        if state.global_step == self._last_step:
            self._swarm_callback.swarm._flush()
            raise KeyboardInterrupt
        self.rates.append(optimizer.param_groups[0]["lr"])


def train_until(folder, last_step, dataset, options, **settings):
    model, callback = tiny_gpt2(), SwarmCallback(split=True, **options)
    trainer = trainer_of(model, folder, callback, **settings)
    trainer.train_dataset = dataset
    trainer.add_callback(recording := Recording(model, callback, last_step))
    with contextlib.suppress(KeyboardInterrupt):
        trainer.train()
    return recording, callback


@pytest.mark.parametrize("dataset", [DATASET, Samples()], ids=["list", "stream"])
def test_a_resumed_trainer_goes_on_where_it_was_in_its_data(dataset, tmp_path):
    settings = {"max_steps": 16, "gradient_accumulation_steps": 2}
    parts = [train_until(tmp_path, last, dataset, {"state": tmp_path / "state"}, **settings) for last in (5, 4, None)]
    assert sorted(index for recording, _ in parts for index in recording.seen) == list(range(len(DATASET)))


def leave_early(send, folder, dataset, options):
    send(train_until(folder, 4, dataset, options, max_steps=64)[0].seen)


@pytest.mark.parametrize("dataset", [DATASET, Samples()], ids=["list", "stream"])
def test_a_trainer_takes_the_steps_of_a_lost_peer_and_stretches_its_schedule(dataset, tmp_path):
    first, second = places(2)

    class AwaitsLoss(Recording):
        def on_step_end(self, args, state, control, **_):
            if state.global_step == 6:
                lost.extend(receive())

    model, callback, lost = tiny_gpt2(), SwarmCallback(split=True, **first), []
    trainer = trainer_of(model, tmp_path / "first", callback, max_steps=64)
    trainer.train_dataset = dataset
    trainer.add_callback(recording := AwaitsLoss(model, callback))
    with in_process(leave_early, tmp_path / "second", dataset, second, context=FORK) as (_, receive):
        trainer.train()
    assert callback.summary["complete"]
    # Both would have made two passes over the data. The last step's samples may be those of the next one.
    counts = collections.Counter([*recording.seen, *lost])
    assert sum(max(0, 4 - counts[index]) for index in range(len(DATASET))) <= 4
    assert 120 <= len(recording.rates) <= 128
    assert recording.rates == sorted(recording.rates, reverse=True)
    assert 0 < recording.rates[-8] < 0.002
