"""The released names of `core.fabric.takeover`."""

from pathfleet.core._fabric.impact.takeover import Takeover, takeover

__all__ = ["Takeover", "takeover"]
