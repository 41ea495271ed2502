"""The operations on alerts and their routes."""
