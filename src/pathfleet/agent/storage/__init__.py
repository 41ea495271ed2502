"""What the agent learns about the storages of its cluster."""
