"""The I/O of paths: rates, slow and lossy connections, and how long I/O stalls."""
