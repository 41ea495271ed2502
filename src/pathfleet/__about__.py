"""The version of pathfleet. The build reads it here."""

__version__ = "0.7.0"
