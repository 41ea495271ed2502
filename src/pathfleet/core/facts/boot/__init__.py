"""What a node is set up to do at its next boot, and which paths, maps and guests return then."""
