"""What makes the built-in SAN look like a site: names, and a past day that is marked as simulated."""
