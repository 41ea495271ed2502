"""Read the files that decide what returns after this node's next boot."""
