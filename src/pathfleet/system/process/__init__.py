"""What a process needs besides its subject: files, sockets, child processes and deadlines."""
