"""Read the logs of a captured host."""
