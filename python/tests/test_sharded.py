"""Sites whose ranks each hold a part of the model: FSDP2, hybrid sharding and tensor parallelism."""

import contextlib
import itertools
import os
import random
import shutil

import pytest
import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms._checkpoint.checkpoint_wrapper import checkpoint_wrapper
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard
from torch.distributed.tensor import DTensor, Partial, Replicate, Shard, distribute_tensor
from torch.distributed.tensor.parallel import ColwiseParallel, RowwiseParallel, parallelize_module

import murmuration
from murmuration._torch.group import Group
from murmuration._torch.model_tensor import local
from murmuration._torch.sharding import shards
from murmuration._torch.tracked_model import TrackedModel
from murmuration._torch.weights import TorchWeights
from support import ROOT, assert_agree, assert_same_bits, free_port, in_process, places, processes, streamed

SYMBOLS, WIDTH = 13, 16
STEPS = 30


@contextlib.contextmanager
def site(ranks, folder, function, *arguments, context=processes):
    """Runs `function(*arguments)` on each rank of a new group, and yields a function that returns their results."""
    with contextlib.ExitStack() as stack:
        store = folder / f"store-{len(os.listdir(folder))}-{random.getrandbits(32)}"
        started = [
            stack.enter_context(in_process(_run_rank, rank, ranks, store, function, arguments, context=context))
            for rank in range(ranks)
        ]
        yield lambda: [receive() for _, receive in started]


def _run_rank(send, rank, ranks, store, function, arguments):
    dist.init_process_group("gloo", init_method=store.as_uri(), rank=rank, world_size=ranks)
    try:
        result = function(*arguments)
    except murmuration.MurmurationError as error:
        result = str(error)
    send(result)
    dist.barrier()


def launcher_variables():
    """Returns what torchrun would have set."""
    rank, size = str(dist.get_rank()), str(dist.get_world_size())
    ranks = {"LOCAL_RANK": rank, "RANK": rank, "GROUP_RANK": "0", "WORLD_SIZE": size, "LOCAL_WORLD_SIZE": size}
    return {**ranks, "TORCHELASTIC_RUN_ID": "test", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free_port())}


class Tiny(nn.Module):
    """Has tied weights, sizes that no number of ranks divides, a frozen layer and a buffer."""

    def __init__(self, seed=0):
        super().__init__()
        torch.manual_seed(seed)
        self.embedding = nn.Embedding(SYMBOLS, WIDTH)
        self.frozen = nn.Linear(WIDTH, WIDTH).requires_grad_(False)
        self.block = nn.Sequential(nn.Linear(WIDTH, 4 * WIDTH), nn.GELU(), nn.Linear(4 * WIDTH, WIDTH))
        self.head = nn.Linear(WIDTH, SYMBOLS, bias=False)
        self.head.weight = self.embedding.weight
        self.scale = nn.Parameter(torch.full((1,), 0.1))
        self.unused = nn.Parameter(torch.zeros(1, 1000))
        self.register_buffer("steps", torch.zeros((), dtype=torch.int64))

    def forward(self, symbols):
        hidden = self.embedding(symbols)
        logits = self.scale * self.head(hidden + self.block(self.frozen(hidden)))
        return nn.functional.cross_entropy(logits.float(), (symbols + 1) % SYMBOLS)


def sharded(model, kind):
    ranks = dist.get_world_size()
    mesh, options = init_device_mesh("cpu", (ranks,)), {}
    if kind == "hybrid":
        mesh = init_device_mesh("cpu", (2, ranks // 2), mesh_dim_names=("replicate", "shard"))
        options = {"mp_policy": MixedPrecisionPolicy(param_dtype=torch.bfloat16)}
    elif kind == "tensor":
        both = init_device_mesh("cpu", (ranks // 2, 2), mesh_dim_names=("shard", "tensor"))
        parallelize_module(model.block, both["tensor"], {"0": ColwiseParallel(), "2": RowwiseParallel()})
        mesh = both["shard"]
    else:
        model.block = checkpoint_wrapper(model.block)
    fully_shard(model.block, mesh=mesh, **options)
    return fully_shard(model, mesh=mesh, **options)


def whole_state(model):
    state = model.state_dict()
    return {
        name: (each.full_tensor() if isinstance(each, DTensor) else each).reshape(-1) for name, each in state.items()
    }


def train_peer(kind, options, file=None, steps=STEPS):
    """Returns the summary, the final loss and the bytes of the final model."""
    model = Tiny(seed=options.get("shard", 0))
    model = model if kind is None else sharded(model, kind)
    optimizer = torch.optim.AdamW([each for each in model.parameters() if each.requires_grad], lr=0.02)
    with murmuration.join(model, optimizer, **options) as swarm:
        torch.manual_seed(swarm.shard)
        for _ in range(steps):
            optimizer.zero_grad()
            model(torch.randint(SYMBOLS, (32,))).backward()
            optimizer.step()
            model.steps += 1
        # This leaves gathered copies of the weights in the model.
        with torch.no_grad():
            model(torch.arange(SYMBOLS))
    if file is not None:
        swarm.save(file)
        dist.barrier()
        with torch.no_grad():
            model.block.get_submodule("0").weight.zero_()
        murmuration.load(model, file)
    with torch.no_grad():
        loss = model(torch.arange(SYMBOLS)).item()
    state = {name: each.numpy().tobytes() for name, each in whole_state(model).items()}
    return swarm.finish(), loss, state


@pytest.mark.parametrize(
    ("kind", "ranks", "is_streamed"),
    [("hybrid", 4, False), ("tensor", 4, True)],
    indirect=["is_streamed"],
)
def test_a_sharded_site_and_a_plain_peer_end_with_one_model(kind, ranks, is_streamed, tmp_path):
    plain, group = places(2)
    with site(ranks, tmp_path, train_peer, kind, group, tmp_path / "model.mur") as results:
        # The plain peer takes no step, so all that it learns comes from the site.
        summaries, losses, states = zip(train_peer(None, plain, steps=0), *results(), strict=True)
    assert_agree(summaries)
    assert all(state == states[0] for state in states)
    assert max(losses) < 0.5
    murmuration.load(model := Tiny(seed=7), tmp_path / "model.mur")
    assert {name: each.numpy().tobytes() for name, each in whole_state(model).items()} == states[0]


def fit_with_lightning(options, folder):
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = Tiny()

        def configure_model(self):
            fully_shard(self.model, mesh=self.device_mesh["data_parallel"])

        def training_step(self, batch):
            return self.model(batch)

        def configure_optimizers(self):
            return torch.optim.AdamW([each for each in self.parameters() if each.requires_grad], lr=0.02)

    from murmuration.lightning import SwarmCallback

    os.environ.update(launcher_variables())
    strategy = lightning.pytorch.strategies.ModelParallelStrategy(data_parallel_size=2, tensor_parallel_size=1)
    settings = {"logger": False, "enable_progress_bar": False, "default_root_dir": folder, "max_steps": 20}
    callback, module = SwarmCallback(**options), Module()
    trainer = lightning.Trainer(accelerator="cpu", devices=2, strategy=strategy, callbacks=[callback], **settings)
    trainer.fit(module, torch.utils.data.DataLoader(torch.arange(1024) % SYMBOLS, batch_size=16))
    return callback.summary, whole_state(module.model)["scale"].item()


@streamed
@pytest.mark.frameworks
def test_lightnings_model_parallel_strategy_is_one_peer(tmp_path):
    plain, group = places(2)
    model = nn.ModuleDict({"model": Tiny()})
    with site(2, tmp_path, fit_with_lightning, group, tmp_path) as results:
        summary = murmuration.join(model, **plain).finish()
        summaries, scales = zip(*results(), strict=True)
    assert_agree([summary, *summaries])
    assert set(scales) == {model["model"].scale.item()} != {Tiny().scale.item()}


def exercise(weights, seed):
    """Syncs random partitions with random results, and returns all that the peer would have been given."""
    draw, names = random.Random(seed), list(weights._model.tensors)
    generator, given = torch.Generator().manual_seed(seed), []
    weights.start(names)
    tensors, stage = weights._model.named(names), weights.stages[0]
    size = sum(each.size for each in tensors)
    for _ in range(4):
        low, high = sorted(draw.sample(range(size + 1), 2))
        pieces = [(index, draw.randint(1, each.size)) for index, each in enumerate(tensors) if draw.random() < 0.7]
        indices = [at for index, count in pieces for at in sorted(draw.sample(range(tensors[index].size), count))]
        stage.reserve(size, size)
        weights.snapshot(0, partition := {"low": low, "high": high})
        snapshot = stage.dense.host[: high - low].numpy().tobytes()
        stage.dense.host[: high - low] = torch.randn(high - low, generator=generator)
        stage.indices.host[: len(indices)] = torch.tensor(indices)
        stage.values.host.copy_(torch.randint(-8, 8, (size,), generator=generator) / 4)
        weights.apply(0, {"partition": partition, "pieces": pieces})
        given.append(snapshot)
    return given


def compare_with_one_process(seeds):
    shards.PIECE_VALUES = 50
    meshes = [init_device_mesh("cpu", shape) for shape in [(4,), (2, 2), (1, 4)]]
    for seed in seeds:
        draw = random.Random(seed)
        torch.manual_seed(seed)
        plain, spread = nn.ParameterList(), nn.ParameterList()
        for _ in range(draw.randint(2, 5)):
            shape = [draw.randint(1, 7) for _ in range(draw.randint(1, 4))]
            values = torch.randn(shape).to(draw.choice([torch.float32, torch.bfloat16, torch.float16]))
            mesh = draw.choice(meshes)
            placements = [draw.choice([Replicate(), *map(Shard, range(len(shape)))]) for _ in range(mesh.ndim)]
            plain.append(values.clone())
            is_plain = len(spread) > 0 and draw.random() < 0.2
            spread.append(values if is_plain else distribute_tensor(values, mesh, placements, src_data_rank=None))
        alone = Group()
        alone.is_distributed, alone.is_leader = False, True
        expected = exercise(TorchWeights(TrackedModel(plain, [], False), alone, [], str), seed)
        actual = exercise(TorchWeights(TrackedModel(spread, [], False), Group(), [], str), seed)
        assert dist.get_rank() > 0 or actual == expected, seed
        assert_same_bits(whole_state(spread), whole_state(plain))
    return len(seeds)


def test_a_sharded_site_gives_and_takes_the_bits_of_one_process(tmp_path):
    with site(4, tmp_path, compare_with_one_process, range(40)) as results:
        assert results() == [40] * 4


def join_unsupported():
    mesh, errors = init_device_mesh("cpu", (2,)), []
    stage = nn.ParameterDict({f"stage{dist.get_rank()}": distribute_tensor(torch.ones(4), mesh, [Shard(0)])})
    partial = nn.ParameterList([DTensor.from_local(torch.ones(4), mesh, [Partial()])])
    for model, options in [(stage, {}), (partial, {}), (sharded(Tiny(), "fsdp"), {"untrusted": ([], float)})]:
        with pytest.raises(murmuration.MurmurationError) as error:
            murmuration.join(model, **options)
        errors.append(str(error.value))
    return errors


def test_all_ranks_refuse_what_is_not_supported(tmp_path):
    with site(2, tmp_path, join_unsupported) as results:
        first, second = results()
    assert first == second
    for error, cause in zip(first, ["pipeline stages", "Shard and Replicate", "untrusted"], strict=True):
        assert cause in error


def train_until_rank_dies(state):
    model = sharded(Tiny(), "fsdp")
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    try:
        with murmuration.join(model, optimizer, state=state):
            for step in itertools.count():
                if step == 20 and dist.get_rank() == 1:
                    os._exit(1)
                model(torch.arange(SYMBOLS)).backward()
                optimizer.step()
                optimizer.zero_grad()
    except RuntimeError:
        return "ended"


def resume(state):
    model = sharded(Tiny(), "fsdp")
    with murmuration.join(model, state=state) as swarm:
        return swarm.steps, whole_state(model)["scale"].item()


@streamed
def test_a_dead_rank_ends_its_site_which_resumes_with_another_number_of_ranks(tmp_path):
    store, state = tmp_path / "store", tmp_path / "state"
    with (
        in_process(_run_rank, 0, 2, store, train_until_rank_dies, (state,)) as (_, receive),
        in_process(_run_rank, 1, 2, store, train_until_rank_dies, (state,)),
    ):
        assert receive() == "ended"
    with site(3, tmp_path, resume, state) as results:
        ((steps, scale),) = set(results())
    assert 0 < steps <= 20
    assert scale != pytest.approx(0.1)


def resume_adam(state, kind):
    """Returns this rank's sum of the second moments after `join` and after three steps, or the refusal."""
    from torch.distributed.optim import ZeroRedundancyOptimizer

    model = sharded(Tiny(), "fsdp") if kind == "fsdp" else Tiny()
    trained = [each for each in model.parameters() if each.requires_grad]
    optimizer = torch.optim.Adam(trained) if kind == "fsdp" else ZeroRedundancyOptimizer(trained, torch.optim.Adam)

    def moments():
        return sum(
            float(local(each["exp_avg_sq"]).sum()) for each in getattr(optimizer, "optim", optimizer).state.values()
        )

    try:
        swarm = murmuration.join(model, optimizer, state=state)
    except murmuration.MurmurationError as error:
        return str(error)
    first = moments()
    for _ in range(3):
        model(torch.arange(SYMBOLS)).backward()
        optimizer.step()
        optimizer.zero_grad()
    swarm._flush()
    swarm.leave()
    return first, moments()


def resume_both_twice(folder):
    runs = [[resume_adam(folder / kind, kind) for _ in range(2)] for kind in ("fsdp", "zero")]
    if dist.get_rank() == 0:
        shutil.copy(ROOT / "test/released/own-loop-state-2/optimizers.zip", folder / "fsdp")
    assert resume_adam(folder / "fsdp", "fsdp")[0] == pytest.approx([0.055008, 8.2296e-05][dist.get_rank()], rel=1e-4)
    return runs


def test_each_rank_resumes_with_its_part_of_the_optimizer_state(tmp_path):
    with site(2, tmp_path, resume_both_twice, tmp_path) as results:
        for (fresh, saved), (restored, _) in itertools.chain(*results()):
            assert restored == saved > fresh == 0
    with site(1, tmp_path, resume_adam, tmp_path / "fsdp", "fsdp") as results:
        assert "the optimizer state of 2 ranks, but this peer has 1" in results()[0]
