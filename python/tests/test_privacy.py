"""The privacy loss that Opacus reports is true, or the loop is refused."""

import types

import pytest
import torch
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, TensorDataset

import murmuration
from ddp_support import in_group
from support import ANY_PORT, finish_all, in_threads, join_all, places

pytestmark = pytest.mark.filterwarnings("ignore:(Secure RNG|Full backward hook|Optimal order)")
TOO_LOW = "its epsilon would be too low"


def private_loop(wrap=lambda model: model, **settings):
    """Returns what every copy of one script has after `make_private`. An epoch has ten steps."""
    from opacus import PrivacyEngine

    torch.manual_seed(0)
    model, engine = wrap(nn.Linear(20, 50)), PrivacyEngine(accountant="rdp")
    model, optimizer, loader = engine.make_private(
        module=model,
        optimizer=torch.optim.SGD(model.parameters(), 0.1),
        data_loader=DataLoader(TensorDataset(torch.randn(100, 20)), batch_size=10),
        noise_multiplier=1.0,
        max_grad_norm=1.0,
        **settings,
    )
    return types.SimpleNamespace(model=model, optimizer=optimizer, loader=loader, engine=engine)


def private():
    loop = private_loop()
    return loop.model, loop.optimizer


def join(loop, options):
    return murmuration.join(loop.model, loop.optimizer, **options)


def train_epoch(loop, loader=None):
    for (inputs,) in loader or loop.loader:
        loop.optimizer.zero_grad()
        loop.model(inputs).square().sum().backward()
        loop.optimizer.step()


def leave_after_sync(swarm):
    """The steps since the last sync never reach the swarm's model, and so cost no privacy."""
    swarm._syncs.flush()
    swarm.leave()


def counted_steps(loop):
    return sum(steps for *_, steps in loop.engine.accountant.history)


def noise_of_step(model, optimizer):
    torch.manual_seed(1)
    model(torch.ones(10, 20)).square().mean().backward()
    optimizer.step()
    weight = next(model.parameters())
    return (weight.grad * optimizer.expected_batch_size - weight.summed_grad).flatten()


def test_peers_with_one_seed_add_independent_noise():
    models, optimizers = zip(private(), private(), strict=True)
    swarms = join_all(models, optimizers)
    noises = torch.stack(list(map(noise_of_step, models, optimizers)))
    finish_all(swarms)
    assert noises.std(dim=1).tolist() == pytest.approx([1, 1], abs=0.15)
    assert torch.corrcoef(noises)[0, 1].abs() < 0.2


def test_a_private_optimizer_that_join_has_not_seen_is_refused_before_its_step_is_published():
    models, optimizers = zip(private(), private(), strict=True)
    swarms = join_all(models, [None, None])
    start = next(models[1].parameters()).detach().clone()
    with pytest.raises(murmuration.MurmurationError, match="pass the optimizer that it returns to join"):
        noise_of_step(models[0], optimizers[0])
    in_threads(murmuration.Swarm.finish, swarms[1:])
    assert torch.equal(next(models[1].parameters()), start)


def test_a_private_loader_is_not_dealt_to_several_peers():
    loops = [private_loop(poisson_sampling=each) for each in (True, False)]

    def attempt(loop, place):
        with pytest.raises(murmuration.MurmurationError, match=f"loader: .*{TOO_LOW}"):
            join(loop, {**place, "loader": loop.loader})

    in_threads(attempt, loops, places(2))


def test_split_refuses_the_private_data_in_any_form_but_not_other_data():
    from opacus.utils.batch_memory_manager import wrap_data_loader

    forms = [
        lambda loop: wrap_data_loader(data_loader=loop.loader, max_batch_size=4, optimizer=loop.optimizer),
        lambda loop: loop.loader.dataset,
        lambda loop: loop.loader.dataset.tensors[0],
    ]
    loops = [private_loop() for _ in forms]
    for form, loop, swarm in zip(forms, loops, in_threads(join, loops, places(3)), strict=True):
        assert len(swarm.split(range(30))) == 10
        with pytest.raises(murmuration.MurmurationError, match=f"split: .*{TOO_LOW}"):
            swarm.split(form(loop))


def join_private_ddp(_):
    loop = private_loop(DistributedDataParallel)
    with pytest.raises(murmuration.MurmurationError) as raised:
        murmuration.join_ddp(loop.model, loop.optimizer)
    return str(raised.value)


def test_join_ddp_refuses_a_private_optimizer():
    assert all(TOO_LOW in each for each in in_group(2, join_private_ddp))


@pytest.mark.parametrize("seed", [None, 1])
def test_the_batches_do_not_follow_from_the_seed(seed):
    def batches():
        loop = private_loop()
        with join(loop, {"seed": seed, "loader": loop.loader}):
            return list(loop.loader.batch_sampler)

    assert batches() != batches()


@pytest.mark.parametrize("max_steps", [None, 1000])
def test_a_resumed_peer_reports_the_loss_of_all_its_steps(max_steps, tmp_path):
    from opacus.utils.batch_memory_manager import wrap_data_loader

    history = []
    for epoch, restores_accountant in enumerate([False, False, True], 1):
        loop = private_loop()
        if restores_accountant:
            loop.engine.accountant.history = history
        swarm = join(loop, {"state": tmp_path, "max_steps": max_steps})
        train_epoch(loop, wrap_data_loader(data_loader=loop.loader, max_batch_size=4, optimizer=loop.optimizer))
        leave_after_sync(swarm)
        history = loop.engine.accountant.history
        assert history == [(1.0, 0.1, 10 * epoch)]


def test_sites_count_their_own_steps_even_after_a_restart_without_state():
    loops = [private_loop() for _ in range(4)]
    first, second = in_threads(join, loops[:2], places(2))
    in_threads(train_epoch, loops[:2])
    leave_after_sync(second)
    late = {"listen": ANY_PORT, "join": first.addresses, "peers": 3}
    swarms = [first, join(loops[2], {**late, "shard": 1, "peers": 2}), join(loops[3], {**late, "shard": 2})]
    finish_all(swarms)
    assert [counted_steps(each) for each in loops[:3]] == [10, 10, 10]
    # The newcomer may never learn the shard of the peer that has left.
    assert counted_steps(loops[3]) in (0, 10)
