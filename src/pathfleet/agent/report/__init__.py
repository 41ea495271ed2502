"""The agent's loop, and the values that it publishes in the store."""
