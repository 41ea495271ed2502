"""The SAN as a graph: connections, parts and the states of paths."""
