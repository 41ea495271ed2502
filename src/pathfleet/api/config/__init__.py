"""The operations that read and change the cluster configuration."""
