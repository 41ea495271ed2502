"""Simulated LVM, and the executor that uses it."""
