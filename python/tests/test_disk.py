"""A write that hits a limit is reported with its path, its cause and the fix."""

import re
import resource
import sys
import tempfile

import pytest

import murmuration
from murmuration._core import exit_status
from murmuration._core import sidecar as _sidecar
from support import ANY_PORT, finish_all, in_threads, mlp, places, sgd, train, wait_until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs prlimit and /dev/full")

TOO_LARGE = r"\(EFBIG: the file size limit is reached\)"
NO_TEMPORARY_FILES = rf"{re.escape(tempfile.gettempdir())}: cannot hold temporary files {TOO_LARGE}; .*ulimit -f"


def limit_files(pid, size):
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (size, resource.getrlimit(resource.RLIMIT_FSIZE)[1]))


def limit_before(monkeypatch, op, size=1):
    """Limits the file size of a sidecar just before it gets the request `op`."""
    send = _sidecar.Sidecar.send

    def limited(self, sent, **fields):
        if sent == op:
            limit_files(self.pid, size)
        send(self, sent, **fields)

    monkeypatch.setattr(_sidecar.Sidecar, "send", limited)


def join(**options):
    model = mlp()
    optimizer = sgd(model)
    return murmuration.join(model, optimizer, **{"peers": 1, "listen": ANY_PORT, **options}), model, optimizer


@pytest.mark.parametrize("op", ["open", "upload"], ids=["transfer buffer", "initial weights"])
def test_a_file_size_limit_on_temporary_files(op, monkeypatch):
    limit_before(monkeypatch, op)
    with pytest.raises(murmuration.MurmurationError, match=f"^{NO_TEMPORARY_FILES}") as raised:
        join()
    assert raised.value.code == "STATE_UNUSABLE"


def test_a_file_size_limit_on_the_state_folder(tmp_path, monkeypatch):
    limit_before(monkeypatch, "open")
    with pytest.raises(murmuration.MurmurationError, match=rf"{tmp_path}: cannot be used {TOO_LARGE}; .*ulimit -f"):
        join(state=tmp_path)


def test_finish_returns_despite_an_unwritable_checkpoint_and_log(tmp_path, monkeypatch, caplog):
    swarm, model, optimizer = join(state=tmp_path, events="/dev/full")
    train(model, optimizer, 2)
    # The tiny model takes less of the transfer buffer than of a checkpoint.
    limit_before(monkeypatch, "finish", 4 * sum(each.numel() for each in model.parameters()))
    finish_all([swarm])
    # The test's own process would otherwise fail when it exits.
    exit_status.forget(str(tmp_path))
    assert re.search(rf"{tmp_path}/checkpoint: .*ulimit -f.*{TOO_LARGE}", caplog.text)
    assert re.search(r"cannot write /dev/full \(ENOSPC: the disk is full\).*; free up disk space", caplog.text)


@pytest.mark.parametrize("exits", [False, True], ids=["leave", "exit with 0"])
def test_a_preempted_loop_fails_without_its_last_checkpoint(exits, tmp_path):
    swarm, model, optimizer = join(state=tmp_path)
    train(model, optimizer, 2)
    (tmp_path / "checkpoint").mkdir()
    with pytest.raises(murmuration.MurmurationError, match="the last checkpoint cannot be written") as raised, swarm:
        if exits:
            raise SystemExit(0)
        swarm.leave()
    assert raised.value.code == "SAVE_FAILED"


def test_a_snapshot_that_cannot_be_written_or_stored(tmp_path, monkeypatch, caplog):
    first, second = places(2)
    swarm, model, optimizer = join(state=tmp_path)
    train(model, optimizer, 2)
    swarm.finish()
    # After a restart, the update log no longer reaches back to the start, so a joiner needs a snapshot.
    swarm, _, _ = join(state=tmp_path, step=2, listen=first["listen"])
    [source] = _sidecar._running
    limit_files(source.pid, 1)
    limit_before(monkeypatch, "join")

    def join_late():
        with pytest.raises(murmuration.MurmurationError, match=f"^{NO_TEMPORARY_FILES}"):
            join(**second)

    def lift_limit_of_source():
        wait_until(lambda: re.search(f"cannot write a snapshot .*: {NO_TEMPORARY_FILES}", caplog.text))
        limit_files(source.pid, resource.getrlimit(resource.RLIMIT_FSIZE)[0])

    in_threads(lambda task: task(), [join_late, lift_limit_of_source])
    monkeypatch.undo()
    swarm.finish()
