"""The model and the optimizer that all frameworks build."""

VOCABULARY, CONTEXT, WIDTH, HEADS, BLOCKS = 256, 32, 608, 4, 2
BATCH, LEARNING_RATE = 4, 3e-4
