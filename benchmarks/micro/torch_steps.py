"""Times training steps of zoo models in PyTorch, on one thread.

For each input line with a model name and a batch size, takes one step and prints its CPU time in milliseconds.
A step is the forward and backward passes. If the line ends with `whole`, it also clips the gradient and applies AdamW.
"""

import sys
import time

import torch
import torch.nn.functional as F
from torch import nn

torch.set_num_threads(1)
VOCABULARY, CONTEXT, WIDTH, HEADS, BLOCKS = 65, 64, 128, 4, 4


def normed(inputs, outputs, side, stride=1):
    convolution = nn.Conv2d(inputs, outputs, side, stride, side // 2, bias=False)
    return nn.Sequential(convolution, nn.BatchNorm2d(outputs))


class Residual(nn.Module):
    def __init__(self, inputs, outputs, stride):
        super().__init__()
        self.first, self.second = normed(inputs, outputs, 3, stride), normed(outputs, outputs, 3)
        self.round = normed(inputs, outputs, 1, stride) if stride > 1 else nn.Identity()

    def forward(self, x):
        return F.relu(self.round(x) + self.second(F.relu(self.first(x))))


class Block(nn.Module):
    def __init__(self):
        super().__init__()
        self.before, self.between = (nn.LayerNorm(WIDTH, bias=False) for _ in range(2))
        self.attention, self.mixed = nn.Linear(WIDTH, 3 * WIDTH, bias=False), nn.Linear(WIDTH, WIDTH, bias=False)
        self.wide, self.narrow = nn.Linear(WIDTH, 4 * WIDTH, bias=False), nn.Linear(4 * WIDTH, WIDTH, bias=False)

    def forward(self, x):
        parts = self.attention(self.before(x)).chunk(3, dim=-1)
        heads = (part.unflatten(-1, (HEADS, -1)).transpose(1, 2) for part in parts)
        mixed = F.scaled_dot_product_attention(*heads, is_causal=True).transpose(1, 2).flatten(2)
        x = x + self.mixed(mixed)
        return x + self.narrow(F.gelu(self.wide(self.between(x)), approximate="tanh"))


class Transformer(nn.Module):
    def __init__(self):
        super().__init__()
        self.tokens, self.places = nn.Embedding(VOCABULARY, WIDTH), nn.Embedding(CONTEXT, WIDTH)
        self.blocks, self.last = nn.Sequential(*(Block() for _ in range(BLOCKS))), nn.LayerNorm(WIDTH, bias=False)

    def forward(self, x):
        return (self.last(self.blocks(self.tokens(x) + self.places.weight)) @ self.tokens.weight.T).flatten(0, 1)


def build(name):
    if name == "lenet-300-100":
        layers = [nn.Linear(784, 300), nn.ReLU(), nn.Linear(300, 100), nn.ReLU(), nn.Linear(100, 10)]
        return nn.Sequential(*layers), (784,), 10
    if name == "lenet-5":
        convolutions = [nn.Conv2d(1, 20, 5), nn.MaxPool2d(2), nn.Conv2d(20, 50, 5), nn.MaxPool2d(2), nn.Flatten()]
        return nn.Sequential(*convolutions, nn.Linear(800, 500), nn.ReLU(), nn.Linear(500, 10)), (1, 28, 28), 10
    if name == "resnet-20":
        shapes = [(16, 16, 1)] * 3 + [(16, 32, 2)] + [(32, 32, 1)] * 2 + [(32, 64, 2)] + [(64, 64, 1)] * 2
        blocks = [Residual(*shape) for shape in shapes]
        ending = [nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(64, 10)]
        return nn.Sequential(normed(3, 16, 3), nn.ReLU(), *blocks, *ending), (3, 32, 32), 10
    return Transformer(), (CONTEXT,), VOCABULARY


known = {}
for line in sys.stdin:
    name, count, *whole = line.split()
    if name not in known:
        network, shape, classes = build(name)
        isText = name == "gpt-char"
        inputs = torch.randint(classes, (int(count), *shape)) if isText else torch.rand(int(count), *shape)
        targets = torch.randint(classes, (int(count) * (CONTEXT if isText else 1),))
        known[name] = network, inputs, targets, torch.optim.AdamW(network.parameters(), fused=True)
    network, inputs, targets, optimizer = known[name]
    start = time.process_time()
    network.zero_grad()
    F.cross_entropy(network(inputs), targets).backward()
    if whole:
        nn.utils.clip_grad_norm_(network.parameters(), 1.0)
        optimizer.step()
    print(1000 * (time.process_time() - start), flush=True)
