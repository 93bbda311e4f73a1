import itertools

import torch
from torch import nn
from torch.optim.swa_utils import AveragedModel, get_ema_multi_avg_fn

import murmuration

from . import task


def build():
    linears = [nn.Linear(*pair) for pair in itertools.pairwise(task.WIDTHS)]
    return nn.Sequential(linears[0], nn.Tanh(), linears[1], nn.Tanh(), linears[2])


def train(options, plan):
    model, inputs, targets = build(), torch.tensor(task.INPUTS), torch.tensor(task.TARGETS)
    ema = AveragedModel(model, multi_avg_fn=get_ema_multi_avg_fn(task.EMA_DECAY))
    optimizer = torch.optim.SGD(model.parameters(), task.LEARNING_RATE, task.MOMENTUM)
    scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda at: plan.learning_rate(at) / task.LEARNING_RATE)
    swarm = murmuration.join(model, optimizer, scheduler=scheduler, ema=ema, **options)
    first_step, seen = swarm.steps, []
    for step, batch in enumerate(task.epochs(swarm.split(range(task.SAMPLES)))):
        loss = nn.functional.mse_loss(model(inputs[batch]), targets[batch])
        (plan.scale(step) * loss).backward()
        optimizer.step()
        optimizer.zero_grad()
        scheduler.step()
        ema.update_parameters(model)
        swarm.log(loss=loss)
        seen += list(batch)
        if swarm.progress >= plan.steps:
            break
    return task.result(
        swarm,
        swarm.finish(),
        first_step=first_step,
        seen=seen,
        weights=[each.data for each in model.parameters()],
        ema=[each.data for each in ema.parameters()],
        loss=nn.functional.mse_loss(model(inputs), targets).item() / targets.var(),
        learning_rate=scheduler.get_last_lr()[0],
    )


def build_normalized():
    return nn.Sequential(nn.BatchNorm1d(task.WIDTHS[0]), nn.Linear(task.WIDTHS[0], 3))


def predict_from(path):
    murmuration.load(model := build_normalized(), path)
    return model.eval()(torch.tensor(task.INPUTS)).data.numpy()


def train_and_reload(options, path):
    model = build_normalized()
    optimizer = torch.optim.SGD(model.parameters(), task.LEARNING_RATE)
    with murmuration.join(model, optimizer, **options) as swarm:
        for batch in torch.tensor(task.site_batches(swarm.shard)):
            optimizer.zero_grad()
            model(batch).square().mean().backward()
            optimizer.step()
    swarm.save(path)
    return swarm.finish(), [model.eval()(torch.tensor(task.INPUTS)).data.numpy(), predict_from(path)]
