"""Incidents: the faults of the history that belong together. They are computed from its episodes, and not stored."""
