"""The language of multipath.conf, as multipathd reads it."""
