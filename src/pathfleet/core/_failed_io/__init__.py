"""Failed I/O by incident: what belongs together, and what an acknowledgment covers."""
