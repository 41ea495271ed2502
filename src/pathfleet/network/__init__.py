"""What the clients of the API and of etcd share."""
