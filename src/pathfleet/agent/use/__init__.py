"""Publish the users of this node's LUNs, and remember them across a failure."""
