"""Logs that people paste or save, alone or among listings."""
