"""The operations on storages, volumes and LUNs."""
