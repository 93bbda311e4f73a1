"""Simulates the exchange on a small transformer, to compare a swarm with a single process (see docs/algorithm.md).

python transformer_exchange.py TEXT --peers 1 --batch 48 --steps 2000 --rate 0.01 --momentum 0.95      one process
python transformer_exchange.py TEXT                           four peers with half as many steps, all entries, roughly
python transformer_exchange.py TEXT --code largest            the largest entries
python transformer_exchange.py TEXT --code everything
"""

import argparse
import math

import torch
import torch.nn.functional as F
from torch import Tensor

LAYERS, HEADS, WIDTH, CONTEXT = 2, 2, 64, 32
KERNELS = ("attention", "out", "up", "down")
UNIT = 2.0**-24
STATES, MIXED, SEGMENT = 256, 128, 128


class Transformer:
    """A pre-norm transformer with tied embeddings and no biases. Each peer's weights are one flat vector."""

    def __init__(self, vocabulary: int):
        block = [
            ("gain", (WIDTH,)),
            ("attention", (WIDTH, 3 * WIDTH)),
            ("out", (WIDTH, WIDTH)),
            ("gain", (WIDTH,)),
            ("up", (WIDTH, 4 * WIDTH)),
            ("down", (4 * WIDTH, WIDTH)),
        ]
        self.vocabulary = vocabulary
        self.tensors = [
            ("tokens", (vocabulary, WIDTH)),
            ("places", (CONTEXT, WIDTH)),
            *block * LAYERS,
            ("gain", (WIDTH,)),
        ]
        self.sizes = [math.prod(shape) for _, shape in self.tensors]
        self.size = sum(self.sizes)
        self.tensor_of = torch.repeat_interleave(torch.arange(len(self.sizes)), torch.tensor(self.sizes))

    def entries(self, names: tuple[str, ...]) -> Tensor:
        return torch.tensor([name in names for name, _ in self.tensors])[self.tensor_of]

    def start(self, seed: int) -> Tensor:
        random, parts = torch.Generator().manual_seed(seed), []
        for name, shape in self.tensors:
            scale = 0.02 / math.sqrt(2 * LAYERS) if name in ("out", "down") else 0.02
            parts.append(torch.ones(shape) if name == "gain" else scale * torch.randn(shape, generator=random))
        return torch.cat([part.flatten() for part in parts])

    def loss(self, weights: Tensor, tokens: Tensor) -> Tensor:
        """Returns each peer's mean loss. `tokens` is [peers, sequences, CONTEXT + 1]."""
        peers, count = tokens.shape[:2]
        inputs, wanted = tokens[..., :-1], tokens[..., 1:]
        parts = iter(part.view(peers, *shape) for part, (_, shape) in zip(weights.split(self.sizes, 1), self.tensors))
        table, places = next(parts), next(parts)
        own = inputs + self.vocabulary * torch.arange(peers).view(-1, 1, 1)
        state = (F.embedding(own, table.reshape(-1, WIDTH)) + places[:, None]).view(peers, -1, WIDTH)

        def norm(x: Tensor) -> Tensor:
            return F.layer_norm(x, (WIDTH,)) * next(parts)[:, None]

        for _ in range(LAYERS):
            mixed = (norm(state) @ next(parts)).view(peers * count, CONTEXT, 3, HEADS, -1).permute(2, 0, 3, 1, 4)
            seen = F.scaled_dot_product_attention(*mixed, is_causal=True).transpose(1, 2)
            state = state + seen.reshape(peers, -1, WIDTH) @ next(parts)
            state = state + F.gelu(norm(state) @ next(parts)) @ next(parts)
        logits = (norm(state) @ table.transpose(1, 2)).view(-1, self.vocabulary)
        return F.cross_entropy(logits, wanted.flatten(), reduction="none").view(peers, -1).mean(1)


def orthogonal(matrix: Tensor) -> Tensor:
    """The Newton-Schulz iteration with Jordan's coefficients."""
    tall = matrix.shape[-2] > matrix.shape[-1]
    x = matrix.mT if tall else matrix
    x = x / (x.norm(dim=(-2, -1), keepdim=True) + 1e-30)
    for _ in range(5):
        square = x @ x.mT
        x = 3.4445 * x + (2.0315 * square @ square - 4.775 * square) @ x
    return x.mT if tall else x


class Optimizer:
    """Muon for weight matrices and AdamW for the rest, with separate state per peer."""

    def __init__(self, net: Transformer, peers: int, momentum: float):
        self.net, self.steps, self.momentum = net, 0, momentum
        self.mean, self.square = torch.zeros(peers, net.size), torch.zeros(peers, net.size)
        self.kernels = net.entries(KERNELS)
        self.decays = net.entries((*KERNELS, "tokens", "places")).float()

    def step(self, weights: Tensor, gradient: Tensor, rate: float, kernel_rate: float) -> Tensor:
        self.steps += 1
        momentum = torch.where(self.kernels, self.momentum, 0.9)
        self.mean = momentum * self.mean + (1 - momentum) * gradient
        self.square = 0.99 * self.square + 0.01 * gradient**2
        step = rate * self.mean / (1 - 0.9**self.steps) / ((self.square / (1 - 0.99**self.steps)).sqrt() + 1e-8)
        ahead, offset = self.momentum * self.mean + (1 - self.momentum) * gradient, 0
        for (name, shape), size in zip(self.net.tensors, self.net.sizes):
            if name in KERNELS:
                columns = WIDTH if name == "attention" else shape[1]
                matrices = ahead[:, offset : offset + size].view(-1, *shape).split(columns, -1)
                moved = [0.2 * math.sqrt(max(each.shape[1:])) * kernel_rate * orthogonal(each) for each in matrices]
                step[:, offset : offset + size] = torch.cat(moved, -1).reshape(-1, size)
            offset += size
        return step + torch.where(self.kernels, kernel_rate, rate) * 0.1 * self.decays * weights


class Trellis:
    """Trellis-coded quantization at one bit per `per_bit` values, using the Viterbi algorithm."""

    def __init__(self, per_bit: int):
        self.per_bit = per_bit
        self.signs = torch.randint(2, (STATES, per_bit), generator=torch.Generator().manual_seed(1)) * 2.0 - 1
        state = torch.arange(STATES)
        self.low, self.high, self.turn = state >> 1, (state >> 1) + STATES // 2, 1 - 2.0 * (state & 1)

    def nearest(self, numbers: Tensor) -> Tensor:
        peers, size = numbers.shape
        groups = F.pad(numbers, (0, -size % (self.per_bit * SEGMENT))).view(-1, SEGMENT, self.per_bit)
        score, choices = torch.full((len(groups), STATES), -1e30), []
        score[:, 0] = 0
        for place in range(SEGMENT):
            gain = groups[:, place] @ self.signs.T
            low = score[:, self.low] + self.turn * gain[:, self.low]
            high = score[:, self.high] + self.turn * gain[:, self.high]
            choices.append(high > low)
            score = torch.maximum(low, high)
        state, rows, found = score.argmax(1), torch.arange(len(groups)), torch.empty_like(groups)
        for place in reversed(range(SEGMENT)):
            before = torch.where(choices[place][rows, state], self.high[state], self.low[state])
            found[:, place] = self.signs[before] * self.turn[state][:, None]
            state = before
        return found.view(peers, -1)[:, :size]


def hadamard() -> Tensor:
    matrix = torch.ones(1, 1)
    while len(matrix) < MIXED:
        matrix = torch.cat([torch.cat([matrix, matrix], 1), torch.cat([matrix, -matrix], 1)])
    return matrix / math.sqrt(MIXED)


def roughly(residual: Tensor, trellis: Trellis, mixer: Tensor, seed: int) -> Tensor:
    size = residual.shape[1]
    residual = F.pad(residual, (0, -size % MIXED))
    flips = torch.randint(2, residual.shape, generator=torch.Generator().manual_seed(seed)) * 2.0 - 1
    mixed = (mixer @ (residual * flips).view(len(residual), MIXED, -1)).flatten(1)
    signs = trellis.nearest(mixed)
    picture = signs * (signs * mixed).mean(1, keepdim=True)
    return ((mixer @ picture.view(len(residual), MIXED, -1)).flatten(1) * flips)[:, :size]


def bits_of(density: float) -> float:
    """The entropy of positions and signs, in bits per weight."""
    return density * (1 - math.log2(density)) - (1 - density) * math.log2(1 - density)


def density_of(bits: float) -> float:
    low, high = 1e-9, 0.5
    for _ in range(50):
        middle = (low + high) / 2
        low, high = (middle, high) if bits_of(middle) < bits else (low, middle)
    return low


def largest(residual: Tensor, density: float, net: Transformer) -> Tensor:
    """Top-k sparsification with one sign per entry and one magnitude per tensor."""
    update = torch.zeros_like(residual)
    for entries, sent in zip(residual, update):
        chosen = entries.abs().topk(int(net.size * density), sorted=False).indices
        tensor, count = net.tensor_of[chosen], len(net.sizes)
        sums = torch.zeros(count).index_add_(0, tensor, entries[chosen].abs())
        sent[chosen] = entries[chosen].sign() * (sums / tensor.bincount(minlength=count).clamp(min=1))[tensor]
    return update


@torch.no_grad()
def validate(net: Transformer, weights: Tensor, text: Tensor) -> float:
    rows = text[: (len(text) - 1) // CONTEXT * CONTEXT + 1].unfold(0, CONTEXT + 1, CONTEXT)
    return sum(net.loss(weights[None], part[None]).item() * len(part) for part in rows.split(64)) / len(rows)


def run(o: argparse.Namespace) -> None:
    with open(o.text, encoding="utf-8") as file:
        characters = file.read()
    index = {character: place for place, character in enumerate(sorted(set(characters)))}
    text = torch.tensor([index[character] for character in characters])
    learned, held_out = text.split([int(0.9 * len(text)), len(text) - int(0.9 * len(text))])
    net, shards = Transformer(len(index)), learned.chunk(o.peers)
    randoms = [torch.Generator().manual_seed(1000 * o.seed + peer) for peer in range(o.peers)]
    optimizer, residual = Optimizer(net, o.peers, o.momentum), torch.zeros(o.peers, net.size)
    shared, ahead, warmup = (
        (net.start(o.seed).double() / UNIT).round(),
        1 if o.peers == 1 else o.lookahead,
        o.steps // 40,
    )
    bits = 32 * o.local_steps / o.ratio
    trellis, mixer = Trellis(max(1, round(1 / bits))), hadamard()
    for turn in range(o.steps // o.local_steps):
        weights = (shared * UNIT).float() + ahead * residual
        for step in range(turn * o.local_steps, (turn + 1) * o.local_steps):
            starts = [torch.randint(len(part) - CONTEXT, (o.batch, 1), generator=r) for part, r in zip(shards, randoms)]
            tokens = torch.stack([part[start + torch.arange(CONTEXT + 1)] for part, start in zip(shards, starts)])
            at = weights.detach().requires_grad_()
            net.loss(at, tokens).sum().backward()
            gradient = at.grad * (1 / at.grad.norm(dim=1, keepdim=True)).clamp(max=1)
            late = max(0, step - warmup) / (o.steps - warmup)
            rate = o.rate * min((step + 1) / warmup, 0.01 + 0.99 * (1 + math.cos(math.pi * late)) / 2)
            moved = optimizer.step(weights, gradient, rate, o.kernel_rate * rate) / o.peers
            residual, weights = residual - moved, weights - ahead * moved
        if o.code == "everything" or o.peers == 1:
            update = residual
        elif o.code == "largest":
            update = largest(residual, density_of(bits), net)
        else:
            update = roughly(residual, trellis, mixer, turn)
        update = (update / UNIT).round()
        shared, residual = shared + update.double().sum(0), residual - update * UNIT
    loss = validate(net, (shared * UNIT).float(), held_out)
    print(f"{o.steps} steps, {o.peers} peers, {o.code}, seed {o.seed}: loss {loss:.4f}")


if __name__ == "__main__":
    torch.set_num_threads(1)
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("text", help="the characters of Tiny Shakespeare, or any other text")
    options.add_argument("--code", choices=("roughly", "largest", "everything"), default="roughly")
    options.add_argument("--peers", type=int, default=4)
    options.add_argument("--batch", type=int, default=24, help="sequences per peer and step")
    options.add_argument("--steps", type=int, default=1000)
    options.add_argument("--local-steps", type=int, default=8, help="steps per round")
    options.add_argument("--ratio", type=float, default=2000, help="compression ratio relative to dense all-to-all")
    options.add_argument("--rate", type=float, default=0.03)
    options.add_argument("--momentum", type=float, default=0.9, help="of kernels")
    options.add_argument("--lookahead", type=float, default=1.4, help="multiplier for the residual")
    options.add_argument("--kernel-rate", type=float, default=1, help="learning rate multiplier for weight matrices")
    options.add_argument("--seed", type=int, default=0)
    run(options.parse_args())
