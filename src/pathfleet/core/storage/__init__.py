"""storage.cfg, volumes on LUNs, and the tasks that need root."""
