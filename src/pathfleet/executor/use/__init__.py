"""Read the open devices of all processes for the agent."""
