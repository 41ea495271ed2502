"""Questions about one state of the SAN."""
