"""The document of a report, its words and its page."""
