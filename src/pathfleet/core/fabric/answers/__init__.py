"""Questions about one snapshot of the SAN."""
