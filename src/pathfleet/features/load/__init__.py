"""The I/O of ports, LUNs and guests in the last day, and why a guest is slow."""
