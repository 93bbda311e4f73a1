"""Trains a classifier on generated points with Hugging Face Accelerate.

pip install accelerate
murmur exec --peers 4 -- python examples/with_accelerate.py
"""

import torch
from accelerate import Accelerator
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import murmuration

STEPS = 400

torch.manual_seed(0)
points = torch.randn(8192, 32)
labels = (points @ torch.randn(32, 8)).argmax(1)
loader = DataLoader(TensorDataset(points, labels), batch_size=32, shuffle=True)
model = nn.Sequential(nn.Linear(32, 64), nn.ReLU(), nn.Linear(64, 8))
optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)

accelerator = Accelerator(gradient_accumulation_steps=2)
model, optimizer, loader = accelerator.prepare(model, optimizer, loader)
swarm = murmuration.join(model, optimizer, loader=loader, max_steps=STEPS)

while not swarm.done:
    for inputs, targets in loader:
        with accelerator.accumulate(model):
            loss = nn.functional.cross_entropy(model(inputs), targets)
            accelerator.backward(loss)
            optimizer.step()
            optimizer.zero_grad()
        if swarm.done:
            break
    swarm.log(loss=loss)

swarm.finish()
if swarm.is_main:
    predictions = model(points.to(accelerator.device)).argmax(1).cpu()
    print(f"accuracy: {(predictions == labels).float().mean():.4f}")
    accelerator.save_model(model, "runs/accelerate")
