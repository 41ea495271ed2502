"""Names, sizes and times as people type them, and words for sentences."""
