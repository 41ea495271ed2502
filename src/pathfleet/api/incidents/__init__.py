"""Read incidents from the history of this node."""
