"""The operations that read the history of this node."""
