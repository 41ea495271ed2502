"""Apply the cluster configuration on this node, verify it, and roll it back."""
