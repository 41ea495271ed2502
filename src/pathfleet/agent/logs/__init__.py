"""Tie the events in this node's journal to its LUNs and ports."""
