"""Which alerts are due, for whom, and what was sent."""
