"""The callback for Lightning."""

import time

import lightning
import psutil
import pytest
import pytorch_lightning
import torch
from lightning.pytorch.callbacks import BaseFinetuning, EarlyStopping, EMAWeightAveraging, ModelCheckpoint
from torch.utils.data import DataLoader, IterableDataset, TensorDataset, random_split

import murmuration
from murmuration.lightning import SwarmCallback
from support import assert_agree, assert_same_bits, in_two_processes, loss_of, mlp, outcome_of, sgd, state_of, train

QUIET = {"enable_progress_bar": False, "enable_model_summary": False, "logger": False, "accelerator": "cpu"}
pytestmark = pytest.mark.filterwarnings("ignore:.*(does not have many workers|exists and is not empty)")


def module_of(package=lightning):
    class Regression(package.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = mlp()
            self.seen, self.rates = [], []

        def training_step(self, batch):
            self.seen += batch.tolist()
            self.rates.append(self.trainer.optimizers[0].param_groups[0]["lr"])
            self.log("constant", 1.0)
            return loss_of(self.net, batch[0].item())

        def configure_optimizers(self):
            optimizer = torch.optim.Adam(self.parameters(), lr=0.02)
            scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.999)
            return [optimizer], [{"scheduler": scheduler, "interval": "step"}]

    return Regression()


def loader():
    return DataLoader(range(80), batch_size=2, shuffle=True)


def fit(send, place, folder, epochs, stops_early):
    module, callback = module_of(), SwarmCallback(**place)
    callbacks = [callback, ModelCheckpoint(folder, save_last=True)]
    if stops_early and "join" not in place:
        callbacks.append(EarlyStopping("constant", patience=1))
    lightning.Trainer(max_epochs=epochs, callbacks=callbacks, **QUIET).fit(module, loader())
    assert_same_bits(torch.load(folder / "last.ckpt")["state_dict"], module.state_dict())
    send((callback.summary, module.seen, {name: each.tolist() for name, each in module.net.state_dict().items()}))


def test_peers_see_different_data_and_their_last_checkpoints_hold_the_final_model(tmp_path):
    summaries, seen, states = zip(*in_two_processes(fit, tmp_path, 2, False), strict=True)
    assert_agree(summaries)
    assert [(summary["steps"], summary["warnings"]) for summary in summaries] == [(80, [])] * 2
    assert sorted(seen[0][:40] + seen[1][:40]) == list(range(80))
    assert states[0] == states[1]
    final = {name: torch.tensor(each) for name, each in states[0].items()}
    checkpoints = list(tmp_path.rglob("*.ckpt"))
    assert len(checkpoints) == 4
    for path in checkpoints:
        assert_same_bits({name[4:]: each for name, each in torch.load(path)["state_dict"].items()}, final)
    model = mlp()
    before = loss_of(model, -1)
    model.load_state_dict(final)
    assert loss_of(model, -1) < before / 4


def fit_on_unseeded_split(send, place):
    train_set, _ = random_split(range(80), [60, 20], torch.Generator().manual_seed(place.get("shard", 0)))
    callback = SwarmCallback(**place)
    trainer = lightning.Trainer(max_epochs=1, callbacks=[callback], enable_checkpointing=False, **QUIET)
    send(outcome_of(lambda: trainer.fit(module_of(), DataLoader(train_set, 10)) or callback.summary))


def test_peers_that_have_split_off_other_validation_samples_are_refused():
    assert all("the indices of its subset" in each for each in in_two_processes(fit_on_unseeded_split))


def fit_or_refusal(send, place, kind, split):
    from opacus import PrivacyEngine

    class Loop(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = mlp()

        def training_step(self, batch):
            return self.net(batch[0]).square().sum()

        def configure_optimizers(self):
            return optimizer

    class Stream(IterableDataset):
        def __iter__(self):
            return iter(data)

    module, data = Loop(), TensorDataset(torch.randn(40, 8))
    optimizer, batches = sgd(module, 0.01), DataLoader(Stream() if kind == "stream" else data, batch_size=10)
    if kind == "private":
        settings = {"noise_multiplier": 1.0, "max_grad_norm": 1.0}
        _, optimizer, batches = PrivacyEngine().make_private(
            module=module, optimizer=optimizer, data_loader=batches, **settings
        )
    callback = SwarmCallback(split=split, **place)
    trainer = lightning.Trainer(max_epochs=1, callbacks=[callback], enable_checkpointing=False, **QUIET)
    try:
        trainer.fit(module, iter(batches) if kind == "iterator" else batches)
    except murmuration.MurmurationError as error:
        return send(str(error))
    send(f"{callback.summary['steps']} steps")


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("kind", "split", "outcome"),
    [
        ("stream", None, "pass split=True if they do"),
        ("stream", True, "2 steps"),
        ("iterator", True, "cannot split this kind"),
        ("private", None, "epsilon would be too low"),
        ("private", False, "4 steps"),
    ],
)
def test_data_that_is_not_safe_to_split_needs_a_choice(kind, split, outcome):
    assert all(outcome in each for each in in_two_processes(fit_or_refusal, kind, split))


def test_early_stopping_stops_all_peers(tmp_path):
    summaries, _, states = zip(*in_two_processes(fit, tmp_path, 10**6, True), strict=True)
    assert_agree(summaries)
    assert summaries[0]["steps"] == 80
    assert states[0] == states[1]


class UnfreezeLater(BaseFinetuning):
    def freeze_before_training(self, module):
        self.freeze(module.net[0])

    def finetune_function(self, module, epoch, optimizer):
        if epoch == 1:
            self.make_trainable(module.net[0])


def fit_with_other_callbacks(send, place, folder):
    module, callback = module_of(), SwarmCallback(**place)
    # This hook runs after those of all callbacks.
    module.on_train_end = lambda: module.net[2].bias.data.add_(place.get("shard", 0))
    callbacks = [callback, EMAWeightAveraging(decay=0.9), UnfreezeLater(), ModelCheckpoint(folder, save_last=True)]
    lightning.Trainer(max_epochs=2, callbacks=callbacks, **QUIET).fit(module, loader())
    assert_same_bits(torch.load(folder / "last.ckpt")["state_dict"], module.state_dict())
    send((callback.summary, module.net[0].weight.tolist(), module.net[2].bias.item()))


def test_weight_averaging_finetuning_and_the_modules_own_hook_end_with_one_model(tmp_path):
    first, second = in_two_processes(fit_with_other_callbacks, tmp_path)
    assert_agree([first[0], second[0]])
    assert first[1:] == second[1:]
    assert first[1] != mlp()[0].weight.tolist()


def test_a_restarted_peer_takes_the_remaining_steps_under_the_other_package_name(tmp_path):
    module = module_of(pytorch_lightning)
    with murmuration.join(module, state=tmp_path):
        train(module.net, sgd(module), 30)
    callback = SwarmCallback(state=tmp_path)
    pytorch_lightning.Trainer(max_epochs=1, callbacks=[callback], enable_checkpointing=False, **QUIET).fit(
        module, loader()
    )
    assert (callback.summary["steps"], callback.swarm.steps) == (10, 40)
    assert module.rates[0] == pytest.approx(0.02 * 0.999**30)


def test_an_exception_makes_the_peer_leave():
    class Fail(lightning.Callback):
        def on_train_epoch_end(self, _, module):
            self.state = state_of(module)
            raise OSError

    module, callback, fail = module_of(), SwarmCallback(), Fail()
    with pytest.raises(OSError):
        lightning.Trainer(max_epochs=2, callbacks=[callback, fail], enable_checkpointing=False, **QUIET).fit(
            module, loader()
        )
    assert not psutil.pid_exists(callback.swarm._syncs.peer.sidecar.pid)
    assert_same_bits(module.state_dict(), fail.state)


def share_steps(send, place):
    class Pause(lightning.Callback):
        def on_train_batch_start(self, *_):
            time.sleep(0.1 if "join" in place else 0.01)

    module, callback = module_of(), SwarmCallback(max_steps="auto", **place)
    trainer = lightning.Trainer(max_epochs=1, callbacks=[callback, Pause()], enable_checkpointing=False, **QUIET)
    trainer.fit(module, loader())
    send((callback.summary, module.rates[-1], trainer.max_epochs))


def test_a_fast_trainer_passes_its_last_epoch_to_share_the_steps():
    (fast, slow), rates, limits = zip(*in_two_processes(share_steps), strict=True)
    assert_agree([fast, slow])
    assert slow["steps"] < 40 < fast["steps"]
    assert rates == pytest.approx([0.02 * 0.999**38] * 2, rel=0.01)
    assert limits == (1, 1)


@pytest.mark.parametrize("limit", [{"max_epochs": 1}, {"max_steps": 40}])
def test_a_fast_peer_resumes_past_its_limits_and_its_module_can_read_them(limit, tmp_path):
    class Limits(lightning.Callback):
        seen = ()

        def on_train_batch_end(self, trainer, *_):
            self.seen = {*self.seen, (trainer.max_epochs, trainer.max_steps, trainer.estimated_stepping_batches)}

    def fit_with(callbacks, checkpoint=None):
        trainer = lightning.Trainer(callbacks=callbacks, default_root_dir=tmp_path, **limit, **QUIET)
        trainer.fit(module_of(), loader(), ckpt_path=checkpoint)

    # A fast peer of a larger swarm has taken 130 steps when the swarm is at 30.
    saver = ModelCheckpoint(tmp_path, "fast", every_n_train_steps=130)
    lightning.Trainer(max_steps=130, callbacks=[saver], **QUIET).fit(module_of(), loader())
    checkpoint = torch.load(tmp_path / "fast.ckpt")
    checkpoint["callbacks"]["SwarmCallback"] = {"progress": 30}
    torch.save(checkpoint, tmp_path / "fast.ckpt")
    plain, shared, callback = Limits(), Limits(), SwarmCallback(max_steps="auto")
    fit_with([plain])
    fit_with([callback, shared], tmp_path / "fast.ckpt")
    assert (callback.summary["steps"], callback.swarm.progress) == (10, 40)
    assert shared.seen == plain.seen
