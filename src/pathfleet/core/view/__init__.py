"""The state of a cluster from its node values and files, and the documents that show it."""
