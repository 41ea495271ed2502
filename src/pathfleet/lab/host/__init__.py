"""A simulated host: its kernel, sysfs, uevents, journal and boot."""
