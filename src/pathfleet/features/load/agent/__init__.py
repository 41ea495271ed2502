"""Measure the load and the latency of this node's guests and LUNs, and keep them for a day."""
