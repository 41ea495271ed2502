"""The operations and metrics about the I/O of ports, LUNs and guests."""
