"""Trains to the end of a schedule, alone or as one of several peers, and reports the validation loss and the time.

The peers share one GPU, so each step is stretched to a pace that all can keep. Their time is counted in such steps.
"""

import time

import gpt
from peers import CASE, PEERS, SHARD, all_gather, budget_of, report, take_own_cores

import murmuration

BATCH = 16 if gpt.DEVICE == "cuda" else 2
# The sidecars need time too, which a GPU of their own would leave them.
PACE_MARGIN = 1.15


def train_alone(loop: gpt.Loop) -> None:
    for step in range(CASE.steps):
        loop.step(CASE.learning_rate * gpt.schedule(step, CASE.steps))
    report(loss=gpt.validation_loss(loop.model), time_in_steps=CASE.steps)


def train_in_swarm(loop: gpt.Loop) -> None:
    take_own_cores()
    loop.time_steps(3)
    all_gather("warm")
    pace = PACE_MARGIN * max(all_gather("pace", loop.time_steps(10)))
    loop.optimizer.state.clear()
    swarm = murmuration.join(loop.model, loop.optimizer, max_steps=CASE.steps, budget=budget_of(loop.model.size, pace))
    began = time.perf_counter()
    while not swarm.done:
        loop.step(CASE.learning_rate * gpt.schedule(swarm.progress, CASE.steps), pace)
    summary = swarm.finish()
    time_in_steps = (time.perf_counter() - began) / pace
    report(loss=gpt.validation_loss(loop.model), time_in_steps=time_in_steps, step_seconds=pace, **summary)


if __name__ == "__main__":
    train = train_alone if PEERS == 1 else train_in_swarm
    train(gpt.Loop(gpt.GPT(CASE.size), gpt.batches("train", BATCH, SHARD, PEERS)))
