"""The released names of `core.fabric.cover`."""

from pathfleet.core._fabric.causes.cover import WEIGHTS, Suspect, explained, smallest, suspect

__all__ = ["WEIGHTS", "Suspect", "explained", "smallest", "suspect"]
