"""Planned work: which losses it explains, and when it is over."""
