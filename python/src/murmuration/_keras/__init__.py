"""The parts of the callback for Keras 3."""
