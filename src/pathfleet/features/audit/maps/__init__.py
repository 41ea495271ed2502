"""Read maps and paths from the listings of multipath and nvme."""
