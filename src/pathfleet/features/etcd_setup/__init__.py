"""Create, join, leave and maintain the etcd cluster that has the store."""
