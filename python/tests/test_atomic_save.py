import io
import os
import threading

import pytest
import torch

from murmuration._torch.atomic_save import make_saves_atomic


@pytest.fixture(autouse=True)
def atomic_saves():
    make_saves_atomic()


def test_copies_that_save_to_one_file_load_it_whole(tmp_path):
    path, loaded = tmp_path / "best.pt", []

    def save_and_load(value):
        for _ in range(30):
            torch.save([torch.full((50_000,), value) for _ in range(4)], path)
            loaded.append(len(torch.cat(torch.load(path)).unique()))

    copies = [threading.Thread(target=save_and_load, args=(value,)) for value in (1.0, 2.0)]
    for copy in copies:
        copy.start()
    for copy in copies:
        copy.join()
    assert loaded == [1] * 60
    assert os.listdir(tmp_path) == ["best.pt"]


def test_the_bytes_links_and_permissions_stay_the_same(tmp_path):
    link, real = tmp_path / "model.pt", tmp_path / "real.pt"
    link.symlink_to(real)
    torch.serialization.save(torch.ones(3), link)
    real.chmod(0o600)
    expected = real.read_bytes()
    torch.save(torch.ones(3), f=link)
    assert (link.is_symlink(), real.read_bytes(), real.stat().st_mode & 0o777) == (True, expected, 0o600)


def test_a_failed_save_keeps_the_old_file(tmp_path):
    torch.save(1, tmp_path / "model.pt")
    with pytest.raises(TypeError):
        torch.save(threading.Lock(), tmp_path / "model.pt")
    assert torch.load(tmp_path / "model.pt") == 1


def test_buffers_and_missing_folders_behave_as_usual(tmp_path):
    buffer = io.BytesIO()
    torch.save(1, buffer)
    assert buffer.getvalue()
    with pytest.raises(RuntimeError, match="does not exist"):
        torch.save(1, tmp_path / "missing/model.pt")
