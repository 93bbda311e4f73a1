"""Runs `torch.distributed` on the simulator's links. See loop/distributed/README.md."""
