"""Deliver a message to its route, in a process of its own."""
