"""Ordinary ways to train on a GPU, each as one peer: murmur exec --peers 2 -- python habits.py NAME

The task is to predict the next token of a fixed random permutation. A peer writes its result into the current folder.
"""

import copy
import json
import logging
import math
import os
import sys
import time
import zlib
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import nn

import murmuration

DEVICE = "cuda" if torch.cuda.is_available() else "cpu"
WIDTH, STEPS = (512, 300) if DEVICE == "cuda" else (64, 120)
# The narrower models of the CPU need higher learning rates.
RATE_SCALE = 1 if DEVICE == "cuda" else 4
MLP_BLOCKS, LLAMA_LAYERS = (4, 3) if DEVICE == "cuda" else (1, 1)
# Either makes a model too large to be synced whole.
TABLE_ROWS = 200_000 if DEVICE == "cuda" else 132_000
VOCABULARY = 512
# On a CPU, Inductor would spend a minute in the C++ compiler.
BACKEND = "inductor" if DEVICE == "cuda" else "aot_eager"
# The models are so small that their steps would otherwise be far shorter than real ones.
PAUSE_SECONDS = 0.01
torch.manual_seed(0)
NEXT = torch.randperm(VOCABULARY).to(DEVICE)
# A summary has only the codes of the warnings, and one code can have several causes.
MESSAGES = []
logging.getLogger("murmuration").addFilter(lambda record: MESSAGES.append(record.getMessage()) or True)


def mlp(sparse=False, blocks=MLP_BLOCKS):
    hidden = [
        each
        for _ in range(blocks)
        for each in (nn.Linear(WIDTH, 4 * WIDTH), nn.GELU(), nn.Linear(4 * WIDTH, WIDTH), nn.LayerNorm(WIDTH))
    ]
    return nn.Sequential(
        nn.Embedding(TABLE_ROWS if sparse else VOCABULARY, WIDTH, sparse=sparse), *hidden, nn.Linear(WIDTH, VOCABULARY)
    ).to(DEVICE)


def loss_of(model, tokens=None):
    tokens = torch.randint(VOCABULARY, (128,), device=DEVICE) if tokens is None else tokens
    return F.cross_entropy(model(tokens).float(), NEXT[tokens])


def score(model):
    with torch.no_grad():
        return round(loss_of(model, torch.arange(VOCABULARY, device=DEVICE)).item(), 4)


def report(summary, tensors, **scores):
    whole = [each.full_tensor() if hasattr(each, "full_tensor") else each for each in tensors]
    digest = zlib.crc32(torch.cat([each.detach().float().flatten().cpu() for each in whole]).numpy().tobytes())
    shard = os.environ.get("MURMUR_SHARD") or os.environ["RANK"]
    Path(f"result-{shard}.json").write_text(
        json.dumps({**summary, "chance": math.log(VOCABULARY), **scores, "digest": digest, "messages": MESSAGES})
    )


def loop(model, optimizer, step=None, during=lambda swarm, index: None, **options):
    def plain():
        optimizer.zero_grad()
        loss_of(model).backward()
        optimizer.step()

    swarm = murmuration.join(model, optimizer, seed=1, **options)
    for index in range(STEPS):
        (step or plain)()
        during(swarm, index)
        time.sleep(PAUSE_SECONDS)
    report(swarm.finish(), model.parameters(), loss=score(model))


def adamw(model, **options):
    return torch.optim.AdamW(model.parameters(), 2e-4 * RATE_SCALE, **options)


def float32():
    loop(model := mlp(), adamw(model))


def bfloat16():
    loop(model := mlp().bfloat16(), adamw(model, fused=True))


def scaler():
    model, scale = mlp(), torch.amp.GradScaler(DEVICE, init_scale=2.0**24)
    optimizer = adamw(model, fused=True)

    def step():
        optimizer.zero_grad()
        with torch.autocast(DEVICE, torch.float16):
            loss = loss_of(model)
        scale.scale(loss).backward()
        scale.step(optimizer)
        scale.update()

    loop(model, optimizer, step)


def reduce_overhead():
    options = {"mode": "reduce-overhead"} if DEVICE == "cuda" else {"backend": BACKEND}
    loop(model := torch.compile(mlp(), **options), adamw(model))


def compiled_step():
    model = mlp()
    optimizer = adamw(model)
    update = torch.compile(optimizer.step, backend=BACKEND)
    loop(model, optimizer, lambda: (optimizer.zero_grad(), loss_of(model).backward(), update()))


def cuda_graph():
    model, graph, side = mlp(), torch.cuda.CUDAGraph(), torch.cuda.Stream()
    optimizer = adamw(model, capturable=True)
    swarm = murmuration.join(model, optimizer, seed=1)
    side.wait_stream(torch.cuda.current_stream())
    with torch.cuda.stream(side):
        for _ in range(3):
            optimizer.zero_grad()
            loss_of(model).backward()
            optimizer.step()
    torch.cuda.current_stream().wait_stream(side)
    optimizer.zero_grad()
    with torch.cuda.graph(graph):
        loss_of(model).backward()
        optimizer.step()
    for _ in range(STEPS):
        graph.replay()
        swarm.step()
        time.sleep(PAUSE_SECONDS)
    report(swarm.finish(), model.parameters(), loss=score(model))


def side_stream():
    with torch.cuda.stream(torch.cuda.Stream()):
        float32()


def default_device():
    torch.set_default_device(DEVICE)
    float32()


def deterministic():
    os.environ["CUBLAS_WORKSPACE_CONFIG"] = ":4096:8"
    torch.use_deterministic_algorithms(True)
    float32()


def no_waits():
    """The manual says that a streamed step never waits for the device."""
    model = mlp()
    loop(
        model,
        adamw(model, fused=True),
        during=lambda _, index: torch.cuda.set_sync_debug_mode(2 if 50 < index < STEPS - 1 else 0),
    )


def sparse_table():
    # With fewer blocks, SGD would end too near the bound on the loss.
    model = mlp(sparse=True, blocks=4)
    loop(model, torch.optim.SGD(model.parameters(), 0.05))


def fsdp2():
    from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard

    store = torch.distributed.FileStore(f"store-{os.getpid()}", 1)
    torch.distributed.init_process_group("nccl" if DEVICE == "cuda" else "gloo", store=store, rank=0, world_size=1)
    model = fully_shard(mlp(), mp_policy=MixedPrecisionPolicy(torch.bfloat16), reshard_after_forward=True)
    loop(model, adamw(model))


def best_and_ema():
    model = mlp()
    ema = torch.optim.swa_utils.AveragedModel(model)

    def during(swarm, index):
        ema.update_parameters(model)
        if (index + 1) % (STEPS // 3) == 0:
            swarm.evaluate(lambda: {"loss": score(model)})

    loop(model, adamw(model), during=during, ema=ema, keep_best="loss")


def roll_back():
    model, saved = mlp(), {}

    def during(_, index):
        if index == STEPS // 3:
            saved.update(copy.deepcopy(model.state_dict()))
        if index == STEPS // 2:
            model.load_state_dict(saved)

    loop(model, adamw(model), during=during)


def compressed():
    # The embedding stays dense, so it must be a small part of the model.
    model = mlp(blocks=4)
    optimizer = adamw(model)
    options = {"sparsity": "2:4", "bits": 4} if os.environ["MURMUR_SHARD"] == "1" else {}
    swarm = murmuration.join(model, optimizer, seed=1, max_steps=STEPS, **options)
    while not swarm.done:
        optimizer.zero_grad()
        loss_of(model).backward()
        optimizer.step()
        time.sleep(PAUSE_SECONDS)
    summary, path = swarm.finish(), Path(f"{swarm.shard}.mur")
    swarm.save(path)
    murmuration.load(loaded := mlp(blocks=4), path)
    figures = {"zeros": (model[1].weight == 0).float().mean().item(), "file_bytes": path.stat().st_size}
    report(summary, model.parameters(), loss=score(model), loaded_loss=score(loaded), **figures)


def resumed():
    def train_until(last):
        model = mlp()
        optimizer = adamw(model, fused=True)
        swarm = murmuration.join(model, optimizer, seed=1, state=f"state-{os.environ['MURMUR_SHARD']}")
        first = swarm.steps
        while swarm.steps < last:
            optimizer.zero_grad()
            loss_of(model).backward()
            optimizer.step()
            time.sleep(PAUSE_SECONDS)
        return model, swarm, first

    _, swarm, _ = train_until(STEPS // 2)
    swarm.leave()
    Path(f"left-{swarm.shard}").touch()
    while not Path(f"left-{1 - swarm.shard}").exists():
        time.sleep(PAUSE_SECONDS)
    model, swarm, first = train_until(STEPS)
    assert first > 0
    report(swarm.finish(), model.parameters(), loss=score(model))


def sentences():
    tokens = [torch.randint(VOCABULARY, (4000,), device=DEVICE)]
    for _ in range(7):
        tokens.append(NEXT[tokens[-1]])
    return torch.stack(tokens, 1).cpu()


def trainer(adapt=lambda model: model, rate=3e-4):
    from transformers import LlamaConfig, LlamaForCausalLM, Trainer, TrainingArguments

    from murmuration.transformers import SwarmCallback

    config = LlamaConfig(
        vocab_size=VOCABULARY,
        hidden_size=WIDTH,
        intermediate_size=3 * WIDTH,
        num_hidden_layers=LLAMA_LAYERS,
        num_attention_heads=8,
        initializer_range=WIDTH**-0.5,
    )
    model, rows, callback = adapt(LlamaForCausalLM(config)), sentences(), SwarmCallback()
    arguments = TrainingArguments(
        f"output-{os.getpid()}",
        max_steps=STEPS,
        learning_rate=rate * RATE_SCALE,
        per_device_train_batch_size=16,
        bf16=DEVICE == "cuda",
        report_to=[],
        gradient_checkpointing=True,
        dataloader_num_workers=1,
        disable_tqdm=True,
        save_steps=STEPS // 2,
    )
    Trainer(
        model, arguments, train_dataset=[{"input_ids": each, "labels": each} for each in rows], callbacks=[callback]
    ).train()
    rows = rows[:256].to(DEVICE)
    report(callback.summary, model.parameters(), loss=round(model(rows, labels=rows).loss.item(), 4))


def lora():
    from peft import LoraConfig, get_peft_model

    trainer(
        lambda model: get_peft_model(
            model.bfloat16(), LoraConfig(r=16, target_modules="all-linear", task_type="CAUSAL_LM")
        ),
        3e-3,
    )


def lightning_resnet():
    import lightning
    import torchvision

    from murmuration.lightning import SwarmCallback

    def resnet():
        if DEVICE == "cuda":
            return torchvision.models.resnet18(num_classes=10)
        block = torchvision.models.resnet.BasicBlock(8, 8)
        return nn.Sequential(nn.Conv2d(3, 8, 4, 4), block, nn.Flatten(), nn.Linear(512, 10))

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = resnet().to(memory_format=torch.channels_last)

        def training_step(self, batch, _):
            return F.cross_entropy(self.net(batch[0]), batch[1])

        def configure_optimizers(self):
            optimizer = torch.optim.SGD(self.parameters(), 0.02, 0.9)
            return [optimizer], [
                {"scheduler": torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, STEPS), "interval": "step"}
            ]

    labels = torch.randint(10, (6000,))
    images = torch.randn(10, 3, 32, 32)[labels] + 2 * torch.randn(6000, 3, 32, 32)
    loader = torch.utils.data.DataLoader(
        list(zip(images[500:], labels[500:])), 32, shuffle=True, num_workers=1, pin_memory=True
    )
    module, callback = Module(), SwarmCallback()
    options = dict(logger=False, enable_checkpointing=False, enable_progress_bar=False, enable_model_summary=False)
    lightning.Trainer(
        max_steps=STEPS, precision="16-mixed" if DEVICE == "cuda" else 32, devices=1, callbacks=[callback], **options
    ).fit(module, loader)
    net = module.net.to(DEVICE).eval()
    loss = F.cross_entropy(net(images[:500].to(DEVICE)), labels[:500].to(DEVICE))
    report(callback.summary, net.parameters(), loss=loss.item(), chance=math.log(10))


def jax_loop():
    import jax
    import optax

    import murmuration.jax

    keys, following = jax.random.split(jax.random.key(0), 4), jax.numpy.asarray(NEXT.cpu().numpy())
    shapes = (VOCABULARY, WIDTH), (WIDTH, 16 * WIDTH), (16 * WIDTH, WIDTH), (WIDTH, VOCABULARY)
    swarm = murmuration.jax.join(
        {str(at): jax.random.normal(key, shape) / shape[0] ** 0.5 for at, (key, shape) in enumerate(zip(keys, shapes))}
    )

    def loss(params, tokens):
        logits = jax.nn.gelu(8 * params["0"][tokens] @ params["1"]) @ params["2"] @ params["3"]
        return optax.softmax_cross_entropy_with_integer_labels(logits, following[tokens]).mean()

    @jax.jit
    def step(params, state, key):
        updates, state = optimizer.update(
            jax.grad(loss)(params, jax.random.randint(key, (128,), 0, VOCABULARY)), state, params
        )
        return optax.apply_updates(params, updates), state

    params, optimizer = swarm.params, optax.adamw(2e-4 * RATE_SCALE)
    state = optimizer.init(params)
    for index in range(STEPS):
        params, state = step(params, state, jax.random.key(2 * index + swarm.shard))
        params = swarm.step(params)
        time.sleep(PAUSE_SECONDS)
    summary, everything = swarm.finish(), jax.numpy.arange(VOCABULARY)
    tensors = [torch.tensor(jax.device_get(each)) for each in swarm.params.values()]
    report(summary, tensors, loss=float(loss(swarm.params, everything)))


def ddp():
    """Runs as a rank of torchrun. NCCL refuses two ranks on one GPU."""
    torch.distributed.init_process_group("gloo")
    model = nn.parallel.DistributedDataParallel(mlp())
    optimizer = adamw(model)
    torch.manual_seed(torch.distributed.get_rank())
    swarm = murmuration.join_ddp(model, optimizer)
    for _ in range(STEPS):
        optimizer.zero_grad()
        loss_of(model).backward()
        optimizer.step()
        time.sleep(PAUSE_SECONDS)
    report(swarm.finish(), model.parameters(), loss=score(model.module))


# The slowest come first.
ON_ANY_DEVICE = [
    *(reduce_overhead, compiled_step, trainer, lora, lightning_resnet, jax_loop, sparse_table, fsdp2, resumed),
    *(float32, bfloat16, scaler, deterministic, best_and_ema, roll_back),
]
ONLY_ON_CUDA = [cuda_graph, side_stream, default_device, no_waits]
PACKAGES = {
    trainer: ["transformers.trainer", "accelerate"],
    lora: ["peft"],
    lightning_resnet: ["lightning", "torchvision"],
    jax_loop: ["jax", "optax"],
}

if __name__ == "__main__":
    globals()[sys.argv[1]]()
