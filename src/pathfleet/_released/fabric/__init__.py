"""The released modules of `core.fabric` whose names are now in several modules of `core._fabric`."""
