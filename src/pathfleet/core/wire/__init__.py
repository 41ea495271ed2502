"""The encodings and limits of the store, which hold for all its values."""
