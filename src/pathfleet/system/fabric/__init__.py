"""Read the ports, cables, logins and connections of this node."""
