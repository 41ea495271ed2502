"""The command that shows I/O, and the latency of ports for `status`."""
