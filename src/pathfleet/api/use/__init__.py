"""The use of LUNs in the API."""
