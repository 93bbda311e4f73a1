"""Peers that meet at a relay."""

import re
import subprocess

import pytest

import murmuration
from support import ANY_PORT, ROOT, finish_all, join_all, mlp, sgd, train, write_key

MURMUR = ["node", ROOT / "dist/bin/murmur.js"]


def test_peers_with_only_an_invitation_end_with_one_model(tmp_path, caplog):
    key = ["--key", write_key(tmp_path / "swarm.key", "1")]
    listen = ["--listen", "ws://127.0.0.1:0"]
    with subprocess.Popen([*MURMUR, "relay", *listen, *key], stdout=subprocess.PIPE, text=True) as relay:
        try:
            port = re.search(r"tcp/(\d+)", relay.stdout.readline())[1]
            command = [*MURMUR, "invite", "--relay", f"ws://127.0.0.1:{port}", *key]
            invitation = subprocess.run(command, check=True, capture_output=True, text=True).stdout
            (tmp_path / "invitation").write_text(invitation)
            models = [mlp(0), mlp(1)]
            optimizers = [sgd(model) for model in models]
            # The second peer learns the number of peers from the first.
            places = [{"invite": invitation, "peers": 2}, {"invite": tmp_path / "invitation"}]
            swarms = join_all(models, optimizers, [{**place, "listen": ANY_PORT} for place in places])
            for model, optimizer, swarm in zip(models, optimizers, swarms, strict=True):
                train(model, optimizer, 10, swarm.shard)
            assert {swarm.shard for swarm in swarms} == {0, 1}
            finish_all(swarms)
        finally:
            relay.terminate()
    assert "node-datachannel" not in caplog.text


def test_an_invitation_of_the_wrong_type_is_not_echoed():
    model = mlp()
    with pytest.raises(TypeError, match=r"invite must be a string or a path, but got list$"):
        murmuration.join(model, sgd(model), invite=["murmur1-secret"])
