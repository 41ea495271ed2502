"""The operations and metrics about the load and the latency of guests and LUNs."""
