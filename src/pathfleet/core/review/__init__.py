"""The report on the SAN for a time range: one document, its words and its page."""
