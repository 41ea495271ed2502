"""The tasks on maps, paths and volume groups."""
