"""Rebuild a host's sysfs from what a source reveals, so that the agent's own readers can read it."""
