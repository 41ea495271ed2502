"""The commands that show the maps of a node, and the paths that are expected on it."""
