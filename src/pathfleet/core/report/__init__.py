"""The values that a node publishes in the store: encode, decode, and when to write them."""
