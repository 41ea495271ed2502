"""The command that sets up an etcd cluster."""
