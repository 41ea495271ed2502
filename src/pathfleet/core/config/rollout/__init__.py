"""Which node applies a configuration when, and what it reports afterward."""
