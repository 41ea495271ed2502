"""The commands that read hosts without an agent."""
