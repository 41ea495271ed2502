"""Examine this node automatically, and publish what the rules find."""
