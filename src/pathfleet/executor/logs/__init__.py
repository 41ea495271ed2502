"""Read the journal for the agent."""
