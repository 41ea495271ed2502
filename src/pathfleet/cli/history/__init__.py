"""The command that shows what changed in the cluster."""
