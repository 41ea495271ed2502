"""The released names of `core.fabric.redundancy`."""

from pathfleet.core._fabric.model.graph import Weakness
from pathfleet.core._fabric.model.redundancy import weaknesses

__all__ = ["Weakness", "weaknesses"]
