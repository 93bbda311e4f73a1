"""The client for frameworks whose arrays are immutable or lazy. It uses NumPy on the host."""
