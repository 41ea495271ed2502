"""The state of etcd's members, and the expiry of certificates."""
