"""The LUNs of storages, and where they are needed."""
