"""Watch the files that only root can read, for the agent's examinations."""
