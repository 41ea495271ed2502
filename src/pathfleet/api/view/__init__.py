"""The operations that show the matrix, its nodes and its changes."""
