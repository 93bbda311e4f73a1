"""The training loops of the contract suite. Each module has `train` and `train_and_reload`."""
