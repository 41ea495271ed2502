"""Which names the objects of the cluster have, and what an answer says about each."""
