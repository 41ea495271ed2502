"""The released names of `core.fabric.suspects`."""

from pathfleet.core._fabric.causes.suspects import Evidence, suspects

__all__ = ["Evidence", "suspects"]
