"""Find the problems of the cluster, and mute or accept them."""
