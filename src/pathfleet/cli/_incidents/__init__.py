"""Print incidents."""
