"""What uses each LUN on a node, and where it is needed."""
