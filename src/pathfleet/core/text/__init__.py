"""Names, sizes and times as people type them, and the words, commands and plans that they read."""
