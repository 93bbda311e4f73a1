"""One training loop per framework, for the contract suite. Each module has `train(options, plan)`."""
