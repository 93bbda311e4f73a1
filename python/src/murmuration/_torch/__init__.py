"""The PyTorch client: plain models, DDP and DTensor, and what the integrations have in common."""
