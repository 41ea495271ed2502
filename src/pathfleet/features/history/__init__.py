"""The past of the cluster: changes, outages, incidents, availability and daily figures."""
