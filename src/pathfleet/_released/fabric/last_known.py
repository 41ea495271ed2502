"""The released names of `core.fabric.last_known`."""

from pathfleet.core._fabric.impact.last_known import LastKnown

__all__ = ["LastKnown"]
