"""Loops drawn at random end with equal models that hold their training, or with an error and the model untouched.

For a longer campaign, set LOOP_SEEDS to the number of seeds.
"""

import os
import random
import time

import pytest
import torch
from torch import nn

import murmuration
from support import assert_same_bits, in_threads, loss_of, mlp, places, state_of

# Between them, the default seeds draw every action and both values of every flag.
SEEDS = range(int(os.environ.get("LOOP_SEEDS", "0"))) or (0, 1, 3, 5)
# Far more than the longest round moves a weight. A smaller edit may be scaled like a step, depending on the timing.
EDIT = 40.0
MAX_ACTIONS = 4
ACTIONS = ["optimizer", "new optimizer", "swarm.step", "uncounted", "edit", "replace parameters", "unfreeze"]
# The task converges in 20 steps. Without a pause, a loop would be over before the first update of the other arrives.
STEP_SECONDS = 0.005


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.net = mlp()
        self.scale = nn.Parameter(torch.ones(8), requires_grad=False)
        # The loss does not depend on these, so only edits change them.
        self.edited = nn.ParameterList(torch.zeros(40) for _ in range(MAX_ACTIONS))

    def forward(self, inputs):
        return self.net(inputs * self.scale)


class Loop:
    """One peer's script."""

    def __init__(self, plan, place):
        self.plan, self.place = plan, place
        self.model = Model()
        self.optimizer = self.new_optimizer()
        self.unedited = iter(self.model.edited)
        self.batches = iter(range(1000 * place.get("shard", 0), 10**6))
        # The model as the loop last left it.
        self.held = None

    def new_optimizer(self):
        trainable = [each for each in self.model.parameters() if each.requires_grad]
        optimizer = torch.optim.Adam(trainable, 0.01) if self.plan["adam"] else torch.optim.SGD(trainable, 0.05)
        optimizer.register_step_post_hook(lambda *_: self.remember())
        return optimizer

    def remember(self):
        self.held = self.state()

    def state(self):
        return state_of(self.model)

    def join(self):
        self.swarm = murmuration.join(self.model, self.optimizer if self.plan["given"] else None, **self.place)

    def run(self):
        try:
            for action in self.plan["actions"]:
                self.act(action)
            self.remember()
            self.last_loss = loss_of(self.model, -1).item()
            return self.swarm.finish()
        except murmuration.MurmurationError as error:
            return error

    def act(self, action):
        if action == "edit":
            next(self.unedited).data += EDIT
            return
        if action == "replace parameters":
            self.model.net.load_state_dict(state_of(self.model.net), assign=True)
        if action == "unfreeze":
            self.model.scale.requires_grad_(True)
        if action in ("new optimizer", "replace parameters", "unfreeze"):
            self.optimizer = self.new_optimizer()
        for _ in range(40):
            time.sleep(STEP_SECONDS)
            self.model.zero_grad()
            loss_of(self.model, next(self.batches)).backward()
            if action not in ("swarm.step", "uncounted"):
                self.optimizer.step()
                continue
            for parameter in self.model.net.parameters():
                parameter.data -= 0.05 * parameter.grad
            self.remember()
            if action == "swarm.step":
                self.swarm.step()


def draw(seed):
    draws = random.Random(seed)
    actions = draws.choices(ACTIONS, [2, 2, 2, 2, 3, 2, 1], k=draws.randint(1, MAX_ACTIONS))
    actions.insert(draws.randint(0, len(actions)), draws.choice(ACTIONS[:4]))
    flags = {flag: draws.random() < 0.5 for flag in ("adam", "given", "joins twice")}
    return {"actions": actions, **flags}


@pytest.mark.parametrize(("seed", "is_streamed"), [(seed, seed % 4 != 1) for seed in SEEDS], indirect=["is_streamed"])
def test_a_random_loop(seed, is_streamed):
    plan = draw(seed)
    loops = [Loop(plan, place) for place in places(2)]
    untrained = loss_of(loops[0].model, -1).item()
    if plan["joins twice"]:
        murmuration.join(loops[0].model, listen=loops[0].place["listen"])
    in_threads(Loop.join, loops)
    outcomes = in_threads(Loop.run, loops)
    if "unfreeze" in plan["actions"]:
        for loop, error in zip(loops, outcomes, strict=True):
            assert "scale was frozen when this peer joined" in str(error), plan
            assert_same_bits(loop.state(), loop.held)
        return
    assert [summary["complete"] for summary in outcomes] == [True, True], plan
    model = loops[0].model
    assert_same_bits(model.state_dict(), loops[1].model.state_dict())
    assert loss_of(model, -1) < untrained / 3, plan
    # Updates that are still in transit when a loop finishes may overshoot a little.
    assert loss_of(model, -1) < max(loop.last_loss for loop in loops) + 0.15 * untrained, plan
    for index, parameter in enumerate(model.edited):
        expected = EDIT if index < plan["actions"].count("edit") else 0
        assert parameter.tolist() == pytest.approx([expected] * 40, rel=0.02), plan
