"""Data of earlier releases in, current data out. Nothing else knows a release, or reads one of its sentences."""
