"""The consent that every change needs."""
