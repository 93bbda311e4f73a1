"""Draws DDP scripts from common habits, and runs each with and without `join_ddp`.

python tests/ddp_campaign.py FIRST_SEED COUNT
"""

import contextlib
import copy
import dataclasses
import logging
import math
import random
import sys
import time

import torch
import torch.distributed as dist
from torch import nn
from torch.nn.parallel import DistributedDataParallel

import murmuration
from ddp_support import in_group
from murmuration._torch.lockstep import Lockstep
from support import processes

MIN_SHARE = 0.85
# Earlier saves are too few passes old to be compared.
MIN_STEPS = 120
EPOCH_STEPS = 40
BATCH_SIZE = 32
ACTIONS = ["save", "save", "barrier", "stall", "finish", "copy", "reload", "swap", "roll back"]


@dataclasses.dataclass(frozen=True)
class Script:
    seed: int = 0
    machines: tuple[int, ...] = (0, 0)
    """The machine of each rank."""
    pauses: tuple[float, ...] = (0.004, 0.004)
    """The seconds that each rank adds to a step."""
    steps: int = 240
    width: int = 256
    """The width of the hidden layers. The model is a table to memorize if it is 0."""
    is_sgd: bool = False
    habits: frozenset[str] = frozenset()
    actions: tuple[tuple[int, str], ...] = ()
    """What the script does after which step."""


def draw_script(seed):
    rng = random.Random(seed)
    machines = rng.choice([(0, 0), (0, 0), (0, 0), (0, 0, 0), (0, 0, 1), (0, 0, 1, 1)])
    steps, width = EPOCH_STEPS * rng.randint(5, 8), rng.choice([0, 48, 256])
    common = ["batch norm", "two models", "accumulation", "reduced loss", "warm-up", "early stopping"]
    odds = {**dict.fromkeys(common, 0.25), "uneven inputs": 0.15, "python reducer": 0.03}
    habits = {name for name, chance in odds.items() if rng.random() < chance}
    actions = sorted((rng.randrange(steps), rng.choice(ACTIONS)) for _ in range(rng.randint(3, 7)))
    pauses = tuple(rng.choice([0.004, 0.004, 0.008, 0.016]) for _ in machines)
    return Script(
        seed, machines, pauses, steps, width, width > 0 and rng.random() < 0.4, frozenset(habits), tuple(actions)
    )


class Rank:
    """Runs a script on one rank."""

    def __init__(self, rank, script):
        self.rank, self.script, self.size = rank, script, len(script.machines)
        self.saves, self.swarm = {}, None
        torch.manual_seed(script.seed)
        self.inputs, self.labels, parts = task_of(script)
        if "python reducer" in script.habits:
            torch._dynamo.config.optimize_ddp = "python_reducer"
        parts = parts if "two models" in script.habits else [nn.Sequential(*parts)]
        self.wrappers = [DistributedDataParallel(each) for each in parts]
        self.model, self.network = nn.Sequential(*self.wrappers), nn.Sequential(*parts)
        self.peak = 0.1 if script.is_sgd else 0.01 if script.width else 0.1
        parameters = self.model.parameters()
        self.optimizer = torch.optim.SGD(parameters, 0, 0.9) if script.is_sgd else torch.optim.AdamW(parameters, 0)
        self.batches = self.draw_batches()

    def run(self, has_line):
        script, losses = self.script, []
        self.is_timed, first = has_line, self.loss()
        if has_line:
            self.swarm = murmuration.join_ddp(self.wrappers, self.optimizer)
        for step in range(script.steps):
            if step == 0 and "uneven inputs" in script.habits:
                self.train_unevenly(step)
            self.train(self.rate_at(step))
            for action in (action for at, action in script.actions if at == step):
                getattr(self, action.replace(" ", "_"))(step)
            if "early stopping" in script.habits and (step + 1) % EPOCH_STEPS == 0:
                losses.append(torch.tensor(self.loss()))
                dist.all_reduce(losses[-1])
                if len(losses) > 3 and min(losses[-3:]) > min(losses[:-3]):
                    break
        if "uneven inputs" in script.habits:
            self.train_unevenly(step)
            self.finish(step)
        self.save("end")
        dist.barrier()
        return {name: first - loss for name, loss in self.saves.items()}

    def rate_at(self, step):
        is_warming_up = "warm-up" in self.script.habits and step < EPOCH_STEPS // 2
        return self.peak * (1e-4 if is_warming_up else (1 + math.cos(math.pi * step / self.script.steps)) / 2)

    def draw_batches(self):
        generator = torch.Generator().manual_seed(self.script.seed)
        while True:
            yield from torch.randperm(len(self.labels), generator=generator)[self.rank :: self.size].split(BATCH_SIZE)

    def train(self, rate, has_bad_labels=False, may_reduce=True):
        self.optimizer.param_groups[0]["lr"] = rate
        self.optimizer.zero_grad()
        *earlier, last = next(self.batches).chunk(2 if "accumulation" in self.script.habits else 1)
        for rows in [*earlier, last]:
            with contextlib.ExitStack() as stack:
                for wrapper in self.wrappers if rows is not last else ():
                    stack.enter_context(wrapper.no_sync())
                loss = nn.functional.cross_entropy(
                    self.model(self.inputs[rows]), (self.labels[rows] + has_bad_labels) % 10
                )
                (loss / (1 + len(earlier))).backward()
        self.optimizer.step()
        if may_reduce and "reduced loss" in self.script.habits:
            dist.all_reduce(loss.detach())
        self.pause(self.script.pauses[self.rank])

    def train_unevenly(self, step):
        # DDP cannot replay the passes of several wrappers, or those under `no_sync`.
        if self.script.habits.isdisjoint(["two models", "accumulation"]):
            with self.wrappers[0].join():
                for _ in range(4 + 12 * self.rank):
                    self.train(self.rate_at(step), may_reduce=False)

    @torch.no_grad()
    def loss(self):
        loss = nn.functional.cross_entropy(self.network.eval()(self.inputs), self.labels).item()
        self.network.train()
        return loss

    def pause(self, seconds):
        # The result of DDP does not depend on time.
        if self.is_timed:
            time.sleep(seconds)

    def state(self, is_of_rank_0):
        state = [copy.deepcopy(self.network.state_dict())]
        if is_of_rank_0:
            dist.broadcast_object_list(state)
        return state[0]

    def save(self, step):
        if self.rank == 0 and (step == "end" or step >= MIN_STEPS):
            self.saves[step] = self.loss()

    def barrier(self, step):
        dist.barrier()
        self.save(step)

    def stall(self, step):
        self.pause(0.8 * (step % self.size == self.rank))

    def fall_behind(self, _):
        """The other ranks stop until rank 0 calls `let_catch_up`. Only a job without lockstep can get that far."""
        if self.is_timed and self.rank > 0:
            dist.barrier()

    def let_catch_up(self, _):
        if self.is_timed and self.rank == 0:
            dist.barrier()

    def finish(self, step):
        assert self.swarm is None or self.swarm.finish()["complete"]
        self.save(step)

    def copy(self, _):
        copy.deepcopy(self.model)

    def reload(self, _):
        self.network.load_state_dict(self.state(is_of_rank_0=True))

    def swap(self, _):
        """Rank 0 scores other weights, such as a moving average, and restores its own."""
        if self.rank == 0:
            own = self.state(is_of_rank_0=False)
            self.network.load_state_dict({name: each // 2 for name, each in own.items()})
            self.network.load_state_dict(own)

    def roll_back(self, step):
        good = self.state(is_of_rank_0=step % 2 == 0)
        optimizer_state = copy.deepcopy(self.optimizer.state_dict())
        for _ in range(24):
            self.train(2 * self.peak, has_bad_labels=True)
        self.network.load_state_dict(good)
        self.optimizer.load_state_dict(optimizer_state)
        for _ in range(24):
            self.train(self.rate_at(step) / 10)
        self.save(step)


def task_of(script):
    """Returns the inputs, the labels, and the two parts of the model."""
    if script.width == 0:
        samples = script.steps * BATCH_SIZE * len(script.machines)
        table, head = nn.Embedding(samples, 10), nn.Linear(10, 10)
        nn.init.zeros_(table.weight), nn.init.zeros_(head.bias)
        # A head that scales the logits would hide rows that are missing.
        nn.init.eye_(head.weight).requires_grad_(False)
        head.bias.requires_grad_("two models" in script.habits)
        return torch.arange(samples), torch.randint(10, (samples,)), [table, head]
    inputs, width = torch.randn(6144, 16), script.width
    labels = ((inputs @ torch.randn(16, 32)).tanh() @ torch.randn(32, 10)).argmax(1)
    norm = nn.BatchNorm1d(width) if "batch norm" in script.habits else nn.Identity()
    body = nn.Sequential(nn.Linear(16, width), norm, nn.ReLU(), nn.Linear(width, width), nn.ReLU())
    return inputs, labels, [body, nn.Linear(width, 10)]


def run_rank(index, script, has_line, is_planted):
    """Returns the improvement of each saved model, or None if the script was refused before its first step."""
    torch.set_num_threads(1)
    logging.getLogger("murmuration").setLevel(logging.ERROR)
    if is_planted:
        Lockstep.advance = lambda *_: None
    rank = Rank(index, script)
    try:
        return rank.run(has_line)
    except murmuration.MurmurationError as error:
        if error.code != "CONFIG_INVALID" or rank.optimizer.state:
            raise
        return None


def shares_of(script, is_planted=False):
    """Returns each saved model's share of the improvement under DDP, or None if the script was refused."""
    size = len(script.machines)
    ours = in_group(size, run_rank, script, True, is_planted, machines=script.machines)[0]
    if ours is None:
        return None
    plain = in_group(size, run_rank, script, False, False)[0]
    return {name: ours[name] / plain[name] for name in ours.keys() & plain.keys()}


def main(first, count):
    processes.set_forkserver_preload(["torch", "torch._dynamo", "pytest"])
    failures = 0
    for seed in range(first, first + count):
        shares = shares_of(script := draw_script(seed))
        if shares is None:
            print(f"seed {seed}: refused before its first step", flush=True)
            continue
        has_failed = min(shares.values()) < MIN_SHARE
        failures += has_failed
        details = f"; FAILED: {shares}, {script}" if has_failed else ""
        print(f"seed {seed}: at least {min(shares.values()):.0%} of the improvement under DDP{details}", flush=True)
    return min(1, failures)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
