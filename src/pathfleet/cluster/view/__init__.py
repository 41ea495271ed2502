"""Feed the view of the cluster from the store, and know which nodes take part in it."""
