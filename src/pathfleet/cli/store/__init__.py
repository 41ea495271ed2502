"""The commands for the store and for its tokens."""
