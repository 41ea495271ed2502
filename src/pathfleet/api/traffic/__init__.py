"""The operations and metrics about I/O."""
