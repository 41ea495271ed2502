"""The bounds of a pause, and the evidence for each part."""
