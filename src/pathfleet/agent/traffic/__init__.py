"""Sample the I/O of this node, and find where it is slow or stands still."""
