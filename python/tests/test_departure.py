"""A peer that has left says why, and its loop never trains on in silence."""

import gc
import os
import signal
import weakref

import pytest

import murmuration
from murmuration import MurmurationError
from murmuration._core import node
from murmuration._core.sidecar import Sidecar
from support import events_in, mlp, sgd, train, wait_until, whole_and_streamed


@pytest.fixture
def interrupt_next_sync(monkeypatch):
    """Returns a function that makes Ctrl-C arrive this many times while the next sync waits for the peer process."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    receive = Sidecar.receive

    def arm(times):
        def interrupted(self):
            monkeypatch.setattr(Sidecar, "receive", receive)
            for _ in range(times):
                signal.raise_signal(signal.SIGINT)
            return receive(self)

        monkeypatch.setattr(Sidecar, "receive", interrupted)

    yield arm
    signal.signal(signal.SIGINT, previous)


@whole_and_streamed
def test_an_interrupted_loop_goes_on_in_the_swarm(interrupt_next_sync):
    model = mlp()
    optimizer = sgd(model)
    swarm = murmuration.join(model, optimizer, max_steps=100)
    # The first step makes a request of its own, before its sync.
    for _ in range(2):
        interrupt_next_sync(1)
        with pytest.raises(KeyboardInterrupt):
            train(model, optimizer, 100)
    train(model, optimizer, 100 - swarm.steps)
    assert swarm.done
    summary = swarm.finish()
    assert (summary["complete"], summary["steps"]) == (True, 100)


def test_after_a_second_interrupt_the_next_step_raises_until_the_script_decides(interrupt_next_sync, caplog):
    model = mlp()
    optimizer = sgd(model)
    swarm = murmuration.join(model, optimizer)
    interrupt_next_sync(2)
    with pytest.raises(KeyboardInterrupt):
        train(model, optimizer, 100)
    assert "because of KeyboardInterrupt" in caplog.text
    for _ in range(2):
        with pytest.raises(MurmurationError, match="left the swarm because of KeyboardInterrupt; join again"):
            train(model, optimizer, 1)
    swarm.leave()
    train(model, optimizer, 3)
    assert caplog.text.count("the model is training alone") == 1


def test_only_the_model_of_a_peer_that_has_left_is_watched_and_not_kept_alive(caplog):
    model, other = mlp(), mlp()
    murmuration.join(model).leave()
    train(other, sgd(other), 1)
    assert "training alone, since" not in caplog.text
    train(model, sgd(model), 1)
    assert "training alone, since its peer has left because the script called leave" in caplog.text
    caplog.clear()
    with murmuration.join(model):
        train(model, sgd(model), 2)
    train(model, sgd(model), 2)
    assert "training alone, since" not in caplog.text
    murmuration.join(model).leave()
    weight = weakref.ref(model[0].weight)
    del model
    wait_until(lambda: gc.collect() >= 0 and weight() is None)


@pytest.mark.parametrize(
    ("fault", "has_state"), [("throw new Error('planted')", False), ("Promise.reject(new Error('planted'))", True)]
)
def test_an_uncaught_error_in_the_peer_process_leaves_a_checkpoint_and_advice(fault, has_state, tmp_path, monkeypatch):
    *program, script = node.command_of("sidecar.mjs")
    plant = f"data:text/javascript,process.on('SIGURG', () => {{ {fault}; }})"
    options = {"state": tmp_path} if has_state else {}
    model = mlp()
    optimizer = sgd(model)
    with monkeypatch.context() as patch:
        patch.setattr(node, "command_of", lambda _: [*program, "--import", plant, script])
        swarm = murmuration.join(model, optimizer, **options)
    train(model, optimizer, 70)
    os.kill(swarm._syncs.peer.sidecar.pid, signal.SIGURG)
    advice = (
        f"a checkpoint is in {tmp_path}, so start the script again" if has_state else "save the model of the script"
    )
    with pytest.raises(MurmurationError, match=f"(?s)planted.*{advice}") as raised:
        train(model, optimizer, 10**6)
    assert raised.value.code == "PEER_FAILED"
    if has_state:
        with murmuration.join(mlp(seed=1), **options) as resumed:
            assert resumed.steps > 0


def test_the_event_log_has_the_reason(tmp_path):
    with pytest.raises(ValueError), murmuration.join(mlp(), state=tmp_path):
        raise ValueError("bad batch")
    [finished] = events_in(tmp_path / "events.jsonl", "finished")
    assert finished["report"]["departure"] == "of ValueError (bad batch)"
