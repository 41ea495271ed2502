"""The load and the latency of guests and LUNs, for `top` and `status`."""
