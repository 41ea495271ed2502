"""Which parts explain the failed paths, and the words for that."""
