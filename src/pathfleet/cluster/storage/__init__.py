"""Change storages, volumes and LUNs on all nodes, and refuse what would harm their users."""
