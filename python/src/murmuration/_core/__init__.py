"""The client of the sidecar. It knows buffers and no framework; weights.py is what a framework has to provide."""
