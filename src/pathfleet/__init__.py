"""Multipath health and configuration for your whole cluster."""

__version__ = "0.3.0"
