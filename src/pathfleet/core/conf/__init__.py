"""The place of `pathfleet.core.config` in release 0.1."""
