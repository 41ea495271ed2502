"""The operations on the parts of the SAN and on maintenance windows."""
