"""Take tasks from the unix socket, lock what they change, and log them."""
