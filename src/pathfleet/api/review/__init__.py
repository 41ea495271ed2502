"""The report on the SAN for a time range."""
