"""The commands that show the state of the cluster and of one node."""
