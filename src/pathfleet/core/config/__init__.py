"""The cluster configuration: its properties, the drop-ins that it makes, and its effects on maps."""
