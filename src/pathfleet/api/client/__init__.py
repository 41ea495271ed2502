"""Requests to an agent: from a command on its node, and from other nodes."""
