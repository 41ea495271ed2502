"""Collect the maps and NVMe namespaces of this node, and remember which ones it is expected to have."""
