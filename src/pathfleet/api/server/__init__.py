"""The HTTP server: how a function becomes an operation, and who may call it."""
