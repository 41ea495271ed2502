"""Failed I/O by incident: what belongs together, which users need a check, and what an acknowledgment covers."""
