"""The failed I/O of this node."""
