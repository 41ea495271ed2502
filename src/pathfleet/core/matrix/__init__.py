"""The matrix of LUNs and nodes: columns, cells, rows, and their changes."""
