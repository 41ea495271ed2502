"""The commands that run and break a simulated SAN."""
