"""The store in an etcd v3 cluster."""
