"""Record the history of the cluster in this node's database, and fill its gaps from other nodes."""
