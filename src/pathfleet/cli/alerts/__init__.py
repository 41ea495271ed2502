"""The command for alerts and their routes."""
