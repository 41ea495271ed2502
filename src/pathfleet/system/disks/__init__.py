"""Send commands to disks, and find those that have no map or no size."""
