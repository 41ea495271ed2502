"""Send alerts: for the cluster through the store, and for this node alone when the store fails."""
