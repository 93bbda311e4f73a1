"""Mistakes in the arguments of `join` and `log`."""

import math

import numpy as np
import pytest
import torch

import murmuration
from support import events_in, mlp, sgd, train


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("peers", "4"),
        ("peers", 2.5),
        ("listen", 4001),
        ("join", ("127.0.0.1", 4001)),
        ("key", 7),
        ("budget", "1MB"),
        ("budget", math.inf),
    ],
)
def test_an_option_of_the_wrong_type(name, value):
    model = mlp()
    with pytest.raises(TypeError, match=f"^{name} must be"):
        murmuration.join(model, sgd(model), **{name: value})


@pytest.mark.parametrize(("options", "message"), [({"join": "host"}, "use host:port"), ({"peers": 0}, "peers")])
def test_an_option_with_an_invalid_value(options, message):
    model = mlp()
    with pytest.raises(murmuration.MurmurationError, match=message):
        murmuration.join(model, sgd(model), **options)


def test_the_wrong_model_or_optimizer():
    model = mlp()
    with pytest.raises(TypeError, match=r"^model must be"):
        murmuration.join(sgd(model), model)
    with pytest.raises(TypeError, match=r"^optimizer must be"):
        murmuration.join(model, model.parameters())
    with pytest.raises(murmuration.MurmurationError, match="updates no parameter of the model"):
        murmuration.join(model, sgd(mlp()))


def test_numpy_numbers_are_accepted_and_bad_scores_do_not_end_the_run(tmp_path):
    model = mlp()
    optimizer = sgd(model)
    events = tmp_path / "events.jsonl"
    many = {f"class {index}": index for index in range(100)}
    with murmuration.join(model, optimizer, peers=np.int64(1), budget=np.float32(1e6), events=events) as swarm:
        swarm.log(loss=torch.ones(1, requires_grad=True), accuracy=np.float32(0.5), norm=math.nan)
        for name, value in {"phase": "warmup", "losses": torch.ones(3), "best": None, "x" * 200: 1}.items():
            with pytest.warns(UserWarning, match=f"skipped '{name}'") as caught:
                swarm.log(**{name: value})
            assert caught[0].filename == __file__
        swarm.log(**many)
        train(model, optimizer, 3)
    swarm.log(loss=0)
    assert [event["values"] for event in events_in(events, "result")] == [{"loss": 0}]
    logged = {name: value for event in events_in(events, "logged") for name, value in event["values"].items()}
    assert logged == {"loss": 1, "accuracy": 0.5, **many}
    assert swarm.finish()["complete"]
