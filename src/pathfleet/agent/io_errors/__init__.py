"""Notice failed I/O on this node, find its users, and remember it until it is acknowledged."""
