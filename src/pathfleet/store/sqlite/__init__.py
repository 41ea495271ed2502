"""The store in one SQLite file, for a single node and for the lab."""
